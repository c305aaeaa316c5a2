package batch

import (
	"bytes"
	"encoding/binary"
	"errors"
	"math"
	"slices"
	"strings"
	"testing"

	"github.com/pierrec/lz4/v4"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicelog/sluice/kafkaproto/memory"
)

func withPayload(codec Codec, count int32, payload []byte) []byte {
	f := newForeign(codec, kmsg.Record{})
	f.raw, f.NumRecords, f.LastOffsetDelta = payload, count, count-1
	return f.bytes()
}

func trust(c *Check) { c.TrustCompressed = true }

func visitAll(*Record) (bool, error) { return true, nil }

// Kafka 4.4 rejects wrong counts with INVALID_RECORD and the other cases with UNKNOWN_SERVER_ERROR.
func TestInvalidCompressedBatches(t *testing.T) {
	for _, codec := range allCodecs[1:] {
		three := Batch(valid(codec)).Payload()
		t.Run(codec.String(), func(t *testing.T) {
			run(t, []verdict{
				{"count too low", withPayload(codec, 1, three), nil, kerr.InvalidRecord},
				{"count too high", withPayload(codec, 4, three), nil, kerr.InvalidRecord},
				{"offset delta", withPayload(codec, 1, kgoCompress(codec, kmsgRecord(kmsg.Record{OffsetDelta: 1000}))), nil, kerr.InvalidRecord},
				{"truncated", withPayload(codec, 3, three[:len(three)-4]), nil, kerr.InvalidRecord},
				{"trusted count", withPayload(codec, 1, three), trust, nil},
				{"impossible count", withPayload(codec, math.MaxInt32, three), trust, kerr.InvalidRecord},
				{"wrong magic", withPayload(codec, 1, bytes.Repeat([]byte{0xff}, 40)), trust, kerr.InvalidRecord},
				{"empty", withPayload(codec, 1, []byte{}), trust, kerr.InvalidRecord},
			})
		})
	}
	if n := memory.SmallBatches.Used(); n != 0 {
		t.Errorf("%d bytes are still reserved", n)
	}
}

// Kafka 4.4 rejects these forms, but a log may already hold them.
func TestCodecExtensionsAreRejectedButReadable(t *testing.T) {
	r := kmsgRecord(record("k", "aaaaaaaaa"))
	n := byte(len(r))
	frame := func(descriptor string, p []byte) []byte {
		return slices.Concat([]byte(lz4Magic+descriptor), []byte{byte(len(p)), 0, 0, 0x80}, p, make([]byte, 4))
	}
	for _, v := range []verdict{
		{"linked lz4", withPayload(LZ4, 1, frame("\x40\x40\xc0", r)), trust, kerr.InvalidRecord},
		{"legacy lz4", withPayload(LZ4, 1, append([]byte{2, 0x21, 0x4c, 0x18, n + 2, 0, 0, 0, 0xf0, n - 15}, r...)), trust, kerr.InvalidRecord},
		{"two lz4 frames", withPayload(LZ4, 1, append(frame("\x60\x40\x82", r[:5]), frame("\x60\x40\x82", r[5:])...)), nil, kerr.InvalidRecord},
		{"S2 repeat", withPayload(Snappy, 1, slices.Concat([]byte{n, 7 << 2}, r[:8], []byte{1, 1, 1, 0, 0, 0})), nil, kerr.InvalidRecord},
	} {
		run(t, []verdict{v})
		if decoded, err := Batch(v.raw).Walk(ReadLimit(), visitAll); err != nil || decoded != len(r) {
			t.Errorf("%s: decoded %d of %d bytes: %v", v.name, decoded, len(r), err)
		}
	}
}

func TestLZ4FrameOptions(t *testing.T) {
	src := bytes.Repeat([]byte("abc"), 100_000)
	for bits := range 16 {
		var packed bytes.Buffer
		w := lz4.NewWriter(&packed)
		w.Apply(lz4.BlockChecksumOption(bits&1 != 0), lz4.ChecksumOption(bits&2 != 0), lz4.SizeOption(uint64(bits>>2&1*len(src))),
			lz4.BlockSizeOption([]lz4.BlockSize{lz4.Block64Kb, lz4.Block4Mb}[bits>>3]))
		w.Write(src)
		w.Close()
		if !bytes.Equal(expanded(t, LZ4, packed.Bytes(), len(src)), src) {
			t.Errorf("options %04b: wrong content", bits)
		}
	}
}

// The trailer of a concatenated gzip stream understates its size, which forces two more attempts.
func TestRetryHoldsOneReservation(t *testing.T) {
	defer memory.SetLimit(memory.DefaultLimit)
	memory.SetLimit(16) // a second reservation in a share would wait forever
	src := make([]byte, 5<<20)
	packed := append(kgoCompress(Gzip, src[1:]), kgoCompress(Gzip, src[:1])...)
	if !bytes.Equal(expanded(t, Gzip, packed, len(src)), src) {
		t.Error("wrong content")
	}
}

// As in Kafka 4.4, the setting bounds neither whole batches nor uncompressed records.
func TestMaxRecordBytes(t *testing.T) {
	limit := func(c *Check) { c.MaxRecordBytes = 1000 }
	small, large := record("k", strings.Repeat("a", 600)), record("k", strings.Repeat("a", 2000))
	run(t, []verdict{
		{"large record", newForeign(Gzip, small, large).bytes(), limit, kerr.InvalidRecord},
		{"large batch", newForeign(Gzip, small, small, small).bytes(), limit, nil},
		{"uncompressed", newForeign(None, large).bytes(), limit, nil},
	})
}

func TestWalkLeavesHeadersInPlace(t *testing.T) {
	source := kmsg.Record{Headers: make([]kmsg.Header, maxCopiedHeaders+1)}
	for i := range source.Headers {
		source.Headers[i] = kmsg.Header{Key: "ab"[i%2:], Value: binary.AppendUvarint(nil, uint64(i))}
	}
	source.Headers[1].Value, source.Headers[3].Value = nil, make([]byte, 10_000)
	b, builder := Batch(newForeign(Zstd, source).bytes()), NewBuilder(BuilderOptions{})
	_, err := b.Walk(ReadLimit(), func(r *Record) (bool, error) {
		var seen kmsg.Record
		for key, value := range r.AllHeaders() {
			seen.Headers = append(seen.Headers, kmsg.Header{Key: string(key), Value: value})
		}
		if len(r.Headers) != 0 || r.HeaderCount() != len(source.Headers) || !bytes.Equal(kmsgRecord(seen), kmsgRecord(source)) {
			t.Errorf("%d headers copied, %d counted, %d seen", len(r.Headers), r.HeaderCount(), len(seen.Headers))
		}
		if values := slices.Collect(r.HeaderValues("b")); len(values) != maxCopiedHeaders/2 || values[0] != nil {
			t.Errorf("%d values of one key", len(values))
		}
		builder.Add(*r)
		return true, nil
	})
	if err != nil || !bytes.Equal(builder.records, kmsgRecord(source)) {
		t.Errorf("the rebuilt record differs: %v", err)
	}
	if err := b.Each(ReadLimit(), visitAll); !errors.Is(err, ErrTooLarge) {
		t.Errorf("Each: got %v, want ErrTooLarge", err)
	}
}

// FuzzFraming checks the measured bounds against the decoders.
func FuzzFraming(f *testing.F) {
	for _, codec := range allCodecs[1:] {
		f.Add(byte(codec), kgoCompress(codec, bytes.Repeat([]byte("framing"), 50)))
	}
	f.Fuzz(func(t *testing.T, codec byte, src []byte) {
		x := expansion{codec: Codec(codec & codecMask), src: src, limit: 1 << 19, strict: true}
		e, err := x.measure()
		if err != nil {
			return
		}
		out, err := x.attempt(x.limit, e)
		if err != nil {
			return
		}
		defer out.free()
		if n := int64(len(out.b)); n < e.least || n > e.most {
			t.Fatalf("%d bytes are outside %+v", n, e)
		}
	})
}
