package bucket

import (
	"encoding/binary"
	"fmt"
	"hash/crc32"
	"math"

	"github.com/sluicelog/sluice/kafkaproto"
)

const (
	manifestMagic   = "SLMF"
	manifestVersion = 1
)

// MaxObjectBytes bounds the batches of one object, because its key index has positions of 32 bits.
const MaxObjectBytes = math.MaxUint32

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// manifestHeader begins a manifest. The objects, epochs and crossing transactions follow, each with its fields in the
// order of their declaration, and then the CRC. log/FORMAT.md describes the format.
type manifestHeader struct {
	Magic                     [4]byte
	Version                   uint16
	State                     State
	Partition                 Partition
	Name                      Name
	WrittenMs                 int64
	LogStart, End             kafkaproto.Offset
	Objects, Epochs, Crossing uint32
}

// storedCrossing is the stored form of a Crossing. Every release reads an outcome other than 0 as committed.
type storedCrossing struct {
	Producer kafkaproto.ProducerID
	Epoch    kafkaproto.ProducerEpoch
	First    kafkaproto.Offset
	Outcome  uint8
}

const outcomeCommitted, outcomeWhole = 1, 2

// EncodeManifest returns the stored form of m and the CRC that ends it.
func EncodeManifest(m *Manifest) (data []byte, crc uint32) {
	h := manifestHeader{
		Magic: [4]byte([]byte(manifestMagic)), Version: manifestVersion, State: m.State, Partition: m.Partition, Name: m.Name,
		WrittenMs: m.WrittenMs, LogStart: m.LogStart, End: m.End,
		Objects: uint32(len(m.Objects)), Epochs: uint32(len(m.Epochs)), Crossing: uint32(len(m.Crossing)),
	}
	data = appendFixed(appendFixed(appendFixed(nil, h), m.Objects), m.Epochs)
	for _, c := range m.Crossing {
		stored := storedCrossing{Producer: c.Producer, Epoch: c.Epoch, First: c.First}
		if c.Split() {
			stored.Outcome = outcomeCommitted
		} else if c.Committed {
			stored.Outcome = outcomeWhole
		}
		data = appendFixed(data, stored)
	}
	crc = crc32.Checksum(data, castagnoli)
	return binary.BigEndian.AppendUint32(data, crc), crc
}

func appendFixed[T any](data []byte, v T) []byte {
	data, err := binary.Append(data, binary.BigEndian, v)
	if err != nil {
		panic("bucket: " + err.Error())
	}
	return data
}

// DecodeManifest is the inverse of EncodeManifest. Its errors are corruption, except that of a later format version.
func DecodeManifest(data []byte) (m *Manifest, crc uint32, err error) {
	if len(data) < len(manifestMagic)+2+4 || string(data[:len(manifestMagic)]) != manifestMagic {
		return nil, 0, kafkaproto.Corruptf("%d bytes are not a manifest", len(data))
	}
	body, crc := data[:len(data)-4], binary.BigEndian.Uint32(data[len(data)-4:])
	if got := crc32.Checksum(body, castagnoli); got != crc {
		return nil, 0, kafkaproto.Corruptf("the manifest has CRC %08x, not %08x", got, crc)
	}
	if v := binary.BigEndian.Uint16(body[len(manifestMagic):]); v != manifestVersion {
		return nil, 0, fmt.Errorf("the manifest has format version %d, and this release reads version %d", v, manifestVersion)
	}
	var h manifestHeader
	n, err := binary.Decode(body, binary.BigEndian, &h)
	if err != nil {
		return nil, 0, kafkaproto.Corruptf("the manifest's header is truncated")
	}
	m = &Manifest{Partition: h.Partition, Name: h.Name, State: h.State, WrittenMs: h.WrittenMs, LogStart: h.LogStart, End: h.End}
	body = body[n:]
	var crossing []storedCrossing
	if !decodeList(&body, &m.Objects, h.Objects) || !decodeList(&body, &m.Epochs, h.Epochs) ||
		!decodeList(&body, &crossing, h.Crossing) || len(body) > 0 {
		return nil, 0, kafkaproto.Corruptf("a manifest of %d bytes cannot have %d objects, %d epochs and %d transactions",
			len(data), h.Objects, h.Epochs, h.Crossing)
	}
	for _, c := range crossing {
		m.Crossing = append(m.Crossing, Crossing{c.Producer, c.Epoch, c.First, c.Outcome != 0, c.Outcome == outcomeWhole})
	}
	if err := m.Validate(); err != nil {
		return nil, 0, kafkaproto.MarkCorrupt(err)
	}
	return m, crc, nil
}

func decodeList[T any](body *[]byte, list *[]T, count uint32) bool {
	if count == 0 {
		return true
	}
	if int64(count)*int64(binary.Size(new(T))) > int64(len(*body)) {
		return false
	}
	*list = make([]T, count)
	n, err := binary.Decode(*body, binary.BigEndian, *list)
	*body = (*body)[n:]
	return err == nil
}

// Validate checks what readers rely on: the objects have plausible sizes, and ascend without gaps up to End.
func (m *Manifest) Validate() error {
	if m.State > Stale || m.LogStart < 0 || m.End < 0 {
		return fmt.Errorf("manifest %s has state %d, log start %d and end %d", m.Name, m.State, m.LogStart, m.End)
	}
	for i, o := range m.Objects {
		next := m.End
		if i+1 < len(m.Objects) {
			next = m.Objects[i+1].Base
		}
		if o.Base < 0 || o.Base >= o.Next || o.Next != next {
			return fmt.Errorf("manifest %s: object %s begins at offset %d and ends at %d, but must end at %d", m.Name, o.Name, o.Base, o.Next, next)
		}
		if min(o.Bytes, o.TableBytes, o.FilterBytes) < 0 || max(o.Bytes, o.TableBytes, o.FilterBytes) > MaxObjectBytes ||
			o.Bytes+o.TableBytes+o.FilterBytes > o.Size {
			return fmt.Errorf("manifest %s: object %s of %d bytes cannot have sections of %d, %d and %d",
				m.Name, o.Name, o.Size, o.Bytes, o.TableBytes, o.FilterBytes)
		}
	}
	return nil
}
