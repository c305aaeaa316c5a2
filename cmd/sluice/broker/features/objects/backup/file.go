package backup

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"hash/crc32"
	"maps"
	"slices"

	"github.com/klauspost/compress/s2"
	"github.com/twmb/franz-go/pkg/kbin"

	"github.com/sluicelog/sluice/controller/meta"
	"github.com/sluicelog/sluice/kafkaproto"
)

const (
	magic         = "SLBK"
	plainVersion  = 1
	epochVersion  = 2 // positions have leader epochs
	uploadVersion = 3 // the backup states the uploads
	intactVersion = 4 // the backup states what is settled, and through which epoch positions are intact
	startVersion  = 5 // positions may stand for the log start
	headerSize    = len(magic) + 2 + 4
	maxFileSize   = 512 << 20
)

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// file is a backup (FORMAT.md).
type file struct {
	name
	timeMs, intervalMs int64
	epoch              kafkaproto.LeaderEpoch
	defaults           map[string]string
	omitted            []string
	records            []string
	groups             []groupState
	uploads            uploads
	// positionsMs is when the oldest positions were read, or 0 below feature level 9.
	positionsMs int64
}

// groupState is the positions of one group. Its id and their metadata need not be UTF-8.
type groupState struct {
	id        string
	share     bool
	positions []position
}

type position struct {
	kafkaproto.PartitionID
	offset   kafkaproto.Offset
	metadata string
	// epoch is valid if proved is set, which needs feature level 7.
	epoch  kafkaproto.LeaderEpoch
	proved bool
	// intact is group.Position.IntactThrough, or 0. It needs proved and feature level 9.
	intact kafkaproto.LeaderEpoch
	// isStart is group.Position.IsStart. It excludes proved, and needs feature level 14.
	isStart bool
}

// startMark takes the place of the number of epochs in a position with isStart.
const startMark = -1

func (f *file) encode() ([]byte, error) {
	body := f.appendBody(nil)
	if len(body) > maxFileSize {
		return nil, fmt.Errorf("the backup has %d bytes, and the limit is %d", len(body), maxFileSize)
	}
	block := s2.Encode(nil, body)
	head := binary.BigEndian.AppendUint16([]byte(magic), f.version())
	return append(binary.BigEndian.AppendUint32(head, crc32.Checksum(block, castagnoli)), block...), nil
}

// version is the lowest one that holds the content.
func (f *file) version() uint16 {
	switch {
	case hasStarts(f.groups):
		return startVersion
	case f.positionsMs != 0 || hasPosition(f.groups, func(p position) bool { return p.intact != 0 }):
		return intactVersion
	case len(f.uploads) > 0:
		return uploadVersion
	case hasEpochs(f.groups):
		return epochVersion
	}
	return plainVersion
}

func (f *file) appendBody(b []byte) []byte {
	b = kbin.AppendInt64(kbin.AppendCompactBytes(b, []byte(f.series)), f.sequence)
	b = kbin.AppendInt32(kbin.AppendInt64(kbin.AppendInt64(b, f.timeMs), f.intervalMs), int32(f.epoch))
	b = kbin.AppendCompactArrayLen(b, len(f.defaults))
	for _, key := range slices.Sorted(maps.Keys(f.defaults)) {
		b = kbin.AppendCompactBytes(kbin.AppendCompactBytes(b, []byte(key)), []byte(f.defaults[key]))
	}
	for _, list := range [][]string{f.omitted, f.records} {
		b = kbin.AppendCompactArrayLen(b, len(list))
		for _, text := range list {
			b = kbin.AppendCompactBytes(b, []byte(text))
		}
	}
	version := f.version()
	if version >= uploadVersion {
		b = f.uploads.append(b, version)
	}
	if version >= intactVersion {
		b = kbin.AppendInt64(b, f.positionsMs)
	}
	return appendGroups(b, f.groups)
}

func appendGroups(b []byte, groups []groupState) []byte {
	b = kbin.AppendCompactArrayLen(b, len(groups))
	for _, g := range groups {
		b = kbin.AppendBool(kbin.AppendCompactBytes(b, []byte(g.id)), g.share)
		b = kbin.AppendCompactArrayLen(b, len(g.positions))
		for _, p := range g.positions {
			b = kbin.AppendInt32(kbin.AppendUuid(b, p.Topic), p.Partition)
			b = kbin.AppendCompactBytes(kbin.AppendInt64(b, int64(p.offset)), []byte(p.metadata))
		}
	}
	if !hasEpochs(groups) && !hasStarts(groups) {
		return b
	}
	for _, g := range groups {
		for _, p := range g.positions {
			if p.isStart {
				b = kbin.AppendInt8(b, startMark)
			} else if p.intact != 0 {
				b = kbin.AppendInt32(kbin.AppendInt32(kbin.AppendInt8(b, 2), int32(p.epoch)), int32(p.intact))
			} else if b = kbin.AppendBool(b, p.proved); p.proved {
				b = kbin.AppendInt32(b, int32(p.epoch))
			}
		}
	}
	return b
}

func hasEpochs(groups []groupState) bool {
	return hasPosition(groups, func(p position) bool { return p.proved })
}

func hasStarts(groups []groupState) bool {
	return hasPosition(groups, func(p position) bool { return p.isStart })
}

func hasPosition(groups []groupState, matches func(position) bool) bool {
	return slices.ContainsFunc(groups, func(g groupState) bool { return slices.ContainsFunc(g.positions, matches) })
}

// decodeFile returns an error that is marked corrupt, or that wraps meta.ErrNewerRelease.
func decodeFile(data []byte) (*file, error) {
	if len(data) < headerSize || !bytes.HasPrefix(data, []byte(magic)) {
		return nil, kafkaproto.Corruptf("%d bytes are not a backup", len(data))
	}
	version := binary.BigEndian.Uint16(data[len(magic):])
	if version < plainVersion || version > startVersion {
		return nil, fmt.Errorf("backup of version %d: %w", version, meta.ErrNewerRelease)
	}
	block := data[headerSize:]
	if stored, actual := binary.BigEndian.Uint32(data[headerSize-4:]), crc32.Checksum(block, castagnoli); stored != actual {
		return nil, kafkaproto.Corruptf("the backup has the checksum %08x, and its content has %08x", stored, actual)
	}
	if size, err := s2.DecodedLen(block); err != nil || size > maxFileSize {
		return nil, kafkaproto.Corruptf("the backup declares an invalid size of %d bytes", size)
	}
	body, err := s2.Decode(nil, block)
	if err != nil {
		return nil, kafkaproto.Corruptf("decompress the backup: %w", err)
	}
	return decodeBody(body, version)
}

func decodeBody(body []byte, version uint16) (f *file, err error) {
	b := &kbin.Reader{Src: body}
	f = &file{name: name{series: b.CompactString(), sequence: b.Int64()}, defaults: make(map[string]string)}
	f.timeMs, f.intervalMs, f.epoch = b.Int64(), b.Int64(), kafkaproto.LeaderEpoch(b.Int32())
	for n := b.CompactArrayLen(); n > 0 && b.Ok(); n-- {
		key := b.CompactString()
		f.defaults[key] = b.CompactString()
	}
	for _, list := range []*[]string{&f.omitted, &f.records} {
		for n := b.CompactArrayLen(); n > 0 && b.Ok(); n-- {
			*list = append(*list, b.CompactString())
		}
	}
	if version >= uploadVersion {
		f.uploads = readUploads(b, version)
	}
	if version >= intactVersion {
		f.positionsMs = b.Int64()
	}
	if f.groups, err = readGroups(b); err != nil {
		return nil, err
	}
	if f.version() != version { // the checksum does not cover it
		return nil, kafkaproto.Corruptf("the backup declares version %d, and has the content of version %d", version, f.version())
	}
	return f, nil
}

// readGroups consumes the rest of b.
func readGroups(b *kbin.Reader) (groups []groupState, err error) {
	for n := b.CompactArrayLen(); n > 0 && b.Ok(); n-- {
		g := groupState{id: b.CompactString(), share: b.Bool()}
		for n := b.CompactArrayLen(); n > 0 && b.Ok(); n-- {
			id := kafkaproto.PartitionID{Topic: b.Uuid(), Partition: b.Int32()}
			g.positions = append(g.positions, position{PartitionID: id, offset: kafkaproto.Offset(b.Int64()), metadata: b.CompactString()})
		}
		groups = append(groups, g)
	}
	if len(b.Src) > 0 {
		for _, g := range groups {
			for n := range g.positions {
				if p, count := &g.positions[n], b.Int8(); count == startMark {
					p.isStart = true
				} else if count != 0 {
					if p.epoch, p.proved = kafkaproto.LeaderEpoch(b.Int32()), true; count == 2 {
						p.intact = kafkaproto.LeaderEpoch(b.Int32())
					}
				}
			}
		}
	}
	if !b.Ok() || len(b.Src) > 0 {
		return nil, kafkaproto.Corruptf("the backup is truncated or has trailing bytes")
	}
	return groups, nil
}

// image returns the metadata that the backup holds.
func (f *file) image() (*meta.Image, error) {
	records := make([]meta.Record, len(f.records))
	for n, text := range f.records {
		var err error
		if records[n], err = meta.DecodeRecord([]byte(text)); err != nil {
			return nil, err
		}
	}
	return meta.Load(records)
}
