package batch

import (
	"bytes"
	"fmt"
	"math"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

const hour = int64(3_600_000)

// TestRow07TimestampRange checks the bounds record by record.
func TestRow07TimestampRange(t *testing.T) {
	const now = 10 * hour
	at := func(codec Codec, ts ...int64) []byte {
		f := newForeign(codec, make([]kmsg.Record, len(ts))...)
		f.FirstTimestamp, f.MaxTimestamp = ts[0], ts[0]
		for i, v := range ts {
			f.records[i].TimestampDelta64 = v - ts[0]
			f.MaxTimestamp = max(f.MaxTimestamp, v)
		}
		return f.bytes()
	}
	check := func(before, after int64) func(*Check) {
		return func(c *Check) { c.NowMs, c.BeforeMaxMs, c.AfterMaxMs = now, before, after }
	}
	var cases []verdict
	for _, codec := range []Codec{None, Gzip, Zstd} {
		name := codec.String() + " "
		cases = append(cases,
			verdict{name + "now", at(codec, now), check(0, 0), nil},
			verdict{name + "newest", at(codec, now, now+hour), check(math.MaxInt64, hour), nil},
			verdict{name + "too new", at(codec, now, now+hour+1), check(math.MaxInt64, hour),
				kerr.InvalidTimestamp},
			verdict{name + "any future", at(codec, math.MaxInt64), check(math.MaxInt64, math.MaxInt64),
				nil},
			verdict{name + "oldest", at(codec, now, now-hour), check(hour, hour), nil},
			verdict{name + "too old", at(codec, now, now-hour-1), check(hour, hour),
				kerr.InvalidTimestamp},
			verdict{name + "any past", at(codec, 0, now), check(math.MaxInt64, hour), nil},
			verdict{name + "before the epoch", at(codec, -2, now), check(math.MaxInt64, hour), nil},
			verdict{name + "none", at(codec, -1, -1), check(0, 0), nil},
			verdict{name + "one of many has none", at(codec, now, -1, now), check(0, 0), nil},
		)
	}
	run(t, cases)

	c := producerCheck()
	check(hour, hour)(&c)
	_, failed, err := Admit(at(Zstd, now, now+2*hour, now, now-2*hour), c)
	wantCode(t, err, kerr.InvalidTimestamp)
	if len(failed) != 2 || failed[0].Index != 1 || failed[1].Index != 3 ||
		!strings.Contains(failed[0].Message, fmt.Sprintf("Timestamp %d of message with offset 1 is out "+
			"of range. The timestamp should be within [%d, %d]", now+2*hour, now-hour, now+hour)) {
		t.Fatalf("record errors are %+v", failed)
	}
}

// TestRow07KeyBeforeTime gives one error per record, and INVALID_TIMESTAMP for the batch if any of
// them is one.
func TestRow07KeyBeforeTime(t *testing.T) {
	f := newForeign(None, record("", "a"), record("k", "b"), record("k", "c"))
	f.records[0].TimestampDelta64 = 100 * hour
	f.records[2].TimestampDelta64 = 100 * hour
	c := producerCheck()
	c.Compacted = true
	_, failed, err := Admit(f.bytes(), c)
	wantCode(t, err, kerr.InvalidTimestamp)
	if len(failed) != 2 || !strings.Contains(failed[0].Message, "without key") ||
		failed[1].Index != 2 || !strings.Contains(failed[1].Message, "out of range") {
		t.Fatalf("record errors are %+v", failed)
	}
}

// TestRow07MaxTimestamp computes it from the records where they are looked at.
func TestRow07MaxTimestamp(t *testing.T) {
	for _, c := range []struct {
		name     string
		codec    Codec
		change   func(*foreign)
		check    func(*Check)
		want     int64
		wantSame bool
	}{
		{"right", None, func(*foreign) {}, nil, 1001, true},
		{"too small", None, func(f *foreign) { f.MaxTimestamp = 3 }, nil, 1001, false},
		{"too large", None, func(f *foreign) { f.MaxTimestamp = 3000 }, nil, 1001, false},
		{"beyond the bound", None, func(f *foreign) { f.MaxTimestamp = math.MaxInt64 }, nil, 1001, false},
		{"compressed is trusted", Gzip, func(f *foreign) { f.MaxTimestamp = 3000 }, nil, 3000, true},
		{"compressed is validated", Gzip, func(f *foreign) { f.MaxTimestamp = 3000 },
			func(c *Check) { c.TrustCompressed = false }, 1001, false},
		{"compressed, not filled in", Gzip, func(f *foreign) { f.MaxTimestamp = -1 }, nil, 1001, false},
		{"compressed, zero", Gzip, func(f *foreign) { f.MaxTimestamp = 0 }, nil, 1001, false},
		{"compressed and compacted", Gzip, func(f *foreign) { f.MaxTimestamp = 3000 },
			func(c *Check) { c.Compacted = true }, 1001, false},
		{"compressed with a bound on the past", Gzip, func(f *foreign) { f.MaxTimestamp = 3000 },
			func(c *Check) { c.BeforeMaxMs = 1e9 }, 1001, false},
		{"no timestamps", None, func(f *foreign) {
			f.FirstTimestamp, f.MaxTimestamp = -1, 7
			f.records[1].TimestampDelta64 = 0
		}, nil, -1, false},
	} {
		t.Run(c.name, func(t *testing.T) {
			f := newForeign(c.codec, record("k", "v"), record("k", "w"))
			c.change(f)
			raw := f.bytes()
			before := bytes.Clone(raw)
			check := producerCheck()
			check.TrustCompressed = true
			if c.check != nil {
				c.check(&check)
			}
			a, _, err := Admit(raw, check)
			if err != nil {
				t.Fatal(err)
			}
			b := mustFirst(t, a.Batch)
			if b.MaxTimestamp() != c.want || bytes.Equal(before, b) != c.wantSame || a.Rewritten {
				t.Fatalf("max timestamp %d, want %d; bytes kept %v", b.MaxTimestamp(), c.want,
					bytes.Equal(before, b))
			}
		})
	}
}

// TestRow07ClaimedAppendTime has a client set the LogAppendTime bit.
func TestRow07ClaimedAppendTime(t *testing.T) {
	claim := func(codec Codec, maxTimestamp int64) []byte {
		f := newForeign(codec, record("k", "v"), record("k", "w"))
		f.Attributes |= 0x08
		f.MaxTimestamp = maxTimestamp
		return f.bytes()
	}
	appendTime := func(c *Check) { c.TimestampType = LogAppendTime }
	for _, codec := range allCodecs {
		name := codec.String() + " "
		run(t, []verdict{
			{name + "on LogAppendTime", claim(codec, 1001), appendTime, kerr.InvalidTimestamp},
			{name + "in bounds", claim(codec, 1001), nil, nil},
			{name + "too new", claim(codec, 2000+hour+1), nil, kerr.InvalidTimestamp},
			{name + "without timestamp", claim(codec, -1), nil, kerr.InvalidTimestamp},
		})
		a, _, err := Admit(claim(codec, 1500), producerCheck())
		if err != nil || a.Batch.TimestampType() != CreateTime || a.Batch.MaxTimestamp() != 1500 {
			t.Fatalf("%v: %v %d, %v", codec, a.Batch.TimestampType(), a.Batch.MaxTimestamp(), err)
		}
		mustFirst(t, a.Batch)
		c := producerCheck()
		appendTime(&c)
		_, failed, _ := Admit(claim(codec, 1001), c)
		if len(failed) != 2 || failed[1].Index != 1 ||
			!strings.Contains(failed[1].Message, "Producer should not set timestamp type") {
			t.Fatalf("%v: record errors are %+v", codec, failed)
		}
	}
}

// TestRow08LogAppendTime stamps the broker's time without opening the payload.
func TestRow08LogAppendTime(t *testing.T) {
	for _, codec := range allCodecs {
		raw := valid(codec)
		payload := bytes.Clone(Batch(raw).Payload())
		c := producerCheck()
		c.TimestampType, c.NowMs, c.AfterMaxMs, c.BeforeMaxMs = LogAppendTime, 123456, 0, 0
		a, _, err := Admit(raw, c)
		if err != nil {
			t.Fatal(err)
		}
		b := mustFirst(t, a.Batch)
		if a.AppendTime != 123456 || b.MaxTimestamp() != 123456 || b.TimestampType() != LogAppendTime ||
			a.Rewritten || &b[0] != &raw[0] || !bytes.Equal(b.Payload(), payload) {
			t.Fatalf("%v: %+v", codec, b.Header())
		}
		for _, r := range readByFranzGo(t, b) {
			if r.Timestamp.UnixMilli() != 123456 {
				t.Fatalf("%v: franz-go reads timestamp %v", codec, r.Timestamp)
			}
		}
	}
}

// TestRow09CompressionType goes from every codec to every policy and compares the records.
func TestRow09CompressionType(t *testing.T) {
	for _, from := range allCodecs {
		for _, to := range allCodecs {
			for _, kind := range []TimestampType{CreateTime, LogAppendTime} {
				f := newForeign(from, record("k", strings.Repeat("value ", 100)), record("", "w", "h"))
				f.ProducerID, f.ProducerEpoch, f.FirstSequence, f.Attributes = 8, 1, 5, f.Attributes|0x10
				raw := f.bytes()
				want, err := collect(Batch(raw), 1<<20)
				if err != nil {
					t.Fatal(err)
				}
				c := producerCheck()
				c.Compression = CompressionPolicy{Codec: to}
				c.TransactionalID, c.TimestampType, c.NowMs = true, kind, 1500
				a, _, err := Admit(raw, c)
				if err != nil {
					t.Fatalf("%v to %v: %v", from, to, err)
				}
				b := mustFirst(t, a.Batch)
				if a.Rewritten != (from != to) || b.Codec() != to || b.ProducerID() != 8 ||
					b.LastSequence() != 6 || !b.IsTransactional() || b.TimestampType() != kind {
					t.Fatalf("%v to %v: %+v", from, to, b.Header())
				}
				if kind == LogAppendTime {
					want[0].Timestamp, want[1].Timestamp = 1500, 1500
				}
				got, err := collect(b, 1<<20)
				if err != nil {
					t.Fatal(err)
				}
				compareRecords(t, got, want)
				if n := len(readByFranzGo(t, b)); n != 2 {
					t.Fatalf("%v to %v: franz-go reads %d records", from, to, n)
				}
			}
		}
	}
}

func TestRow09SizeIsCheckedAgain(t *testing.T) {
	packed := newForeign(Zstd, record("k", strings.Repeat("a", 10_000))).bytes()
	unpack := func(maxBytes, segment int) func(*Check) {
		return func(c *Check) {
			c.Compression = CompressionPolicy{Codec: None}
			c.MaxBytes, c.SegmentBytes = maxBytes, segment
		}
	}
	run(t, []verdict{
		{"fits", packed, unpack(11_000, 11_000), nil},
		{"above max.message.bytes", packed, unpack(10_000, 11_000), kerr.MessageTooLarge},
		{"above segment.bytes", packed, unpack(11_000, 10_000), kerr.RecordListTooLarge},
	})
}
