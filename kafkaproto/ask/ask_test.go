package ask

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"reflect"
	"slices"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
	"pgregory.net/rapid"

	"github.com/sluicelog/sluice/kafkaproto"
)

func TestIDs(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		id := ID{
			Topic:     kafkaproto.TopicID(rapid.SliceOfN(rapid.Byte(), 16, 16).Draw(t, "topic")),
			Partition: rapid.Int32Min(0).Draw(t, "partition"), Offset: kafkaproto.Offset(rapid.Int64Min(0).Draw(t, "offset")),
		}
		got, err := ParseID(id.String())
		if id.Topic.IsZero() != (err != nil) || err == nil && got != id {
			t.Fatalf("%s is read as %s, %v", id, got, err)
		}
	})
	for _, bad := range []string{"", "-", "--", "orders-0-17", "AAAAAAAAAAAAAAAAAAAAAB-0-17", "GKOxvo1UQKOYMzJbQbSBWQ-0",
		"GKOxvo1UQKOYMzJbQbSBWQ-0-", "GKOxvo1UQKOYMzJbQbSBWQ--1-5", "GKOxvo1UQKOYMzJbQbSBWQ-2147483648-5", "GKOxvo1UQKOYMzJbQbSBWQ-0-+5"} {
		if id, err := ParseID(bad); err == nil {
			t.Errorf("%q is read as %+v", bad, id)
		}
	}
}

func TestEncodings(t *testing.T) {
	for _, x := range []struct {
		as   Encoding
		text string
		b    []byte
	}{
		{Text, "ü", []byte("ü")}, {Base64, "/w==", []byte{0xff}}, {Hex, "ff00", []byte{0xff, 0}},
		{Int32, "-2", []byte{0xff, 0xff, 0xff, 0xfe}}, {Int64, "4711", []byte{0, 0, 0, 0, 0, 0, 0x12, 0x67}},
	} {
		got, err := x.as.Decode(x.text)
		text, as := x.as.Encode(x.b)
		if err != nil || !bytes.Equal(got, x.b) || text != x.text || as != x.as {
			t.Errorf("%s: %x, %v; %q, %s", x.as, got, err, text, as)
		}
		if parsed, err := ParseEncoding(string(x.as)); err != nil || parsed != x.as {
			t.Error(err)
		}
	}
	for _, as := range []Encoding{Base64, Hex, Int32, Int64} {
		if _, err := as.Decode("§"); err == nil {
			t.Errorf("%s takes it", as)
		}
	}
	if text, as := Int64.Encode([]byte("abc")); text != "abc" || as != Text {
		t.Errorf("three bytes are the number %s, %s", text, as)
	}
}

func anyBytes(t *rapid.T, what string) []byte {
	if rapid.IntRange(0, 4).Draw(t, what+" is null") == 0 {
		return nil
	}
	b := rapid.OneOf(rapid.SliceOf(rapid.Byte()), rapid.Map(rapid.String(), func(s string) []byte { return []byte(s) })).Draw(t, what)
	return append([]byte{}, b...)
}

// TestJSON writes records in every encoding and reads them back to the byte (K1).
func TestJSON(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		r := Record{
			ID: ID{Topic: kafkaproto.TopicID{1}, Partition: 2, Offset: 3}, Topic: "orders", Timestamp: 5, AppendTime: rapid.Bool().Draw(t, "append"),
			Key: anyBytes(t, "key"), Value: anyBytes(t, "value"), ValueBytes: 7, Location: Location{Segment: "x.log", Index: 4},
		}
		for range rapid.IntRange(0, 2).Draw(t, "headers") {
			r.Headers = append(r.Headers, Header{Key: rapid.String().Draw(t, "name"), Value: anyBytes(t, "header")})
		}
		a := Answer{Topic: "orders", Records: []Record{r}, Partitions: []Partition{}}
		a.EncodeAs(rapid.SampledFrom(Encodings).Draw(t, "key as"), rapid.SampledFrom(Encodings).Draw(t, "value as"))
		resp := Response{Answer: &a}
		var got Response
		if err := got.ReadFrom(resp.AppendTo(nil)); err != nil {
			t.Fatal(err)
		}
		a.EncodeAs(Auto, Auto)
		if !reflect.DeepEqual(got.Answer, &a) {
			t.Fatalf("%+v\nis read as\n%+v", a, *got.Answer)
		}
	})
}

// FuzzMessages reads any bytes as a question and as an answer; what is read is written and read again the same.
func FuzzMessages(f *testing.F) {
	f.Add((&Request{TimeoutMillis: 5, Query: Query{Topic: "t", Value: []byte("k"), At: &At{1, 2}, Next: "0:5"}}).AppendTo(nil))
	text := "why"
	f.Add((&Response{ErrorCode: 3, ErrorMessage: &text}).AppendTo(nil))
	f.Add((&Response{Answer: &Answer{Records: []Record{{ID: ID{Topic: kafkaproto.TopicID{1}}, Key: []byte{0xff}}}}}).AppendTo(nil))
	f.Fuzz(func(t *testing.T, b []byte) {
		for _, m := range []interface {
			ReadFrom([]byte) error
			AppendTo([]byte) []byte
		}{new(Request), new(Response)} {
			if m.ReadFrom(b) != nil {
				continue
			}
			once := m.AppendTo(nil)
			if err := m.ReadFrom(once); err != nil {
				t.Fatalf("%T: %v\n%s", m, err, once)
			}
			if twice := m.AppendTo(nil); !bytes.Equal(once, twice) {
				t.Fatalf("%T: %s\nthen %s", m, once, twice)
			}
		}
	})
}

func TestWindows(t *testing.T) {
	now := time.Date(2026, 3, 4, 12, 0, 0, 0, time.UTC)
	for _, x := range []struct {
		from, to string
		want     Window
	}{
		{"", "", Window{}},
		{"10", "20", Window{From: 10, To: 20}},
		{"-1h", "", Window{FromMs: now.Add(-time.Hour).UnixMilli()}},
		{"-1d12h", "", Window{FromMs: now.Add(-36 * time.Hour).UnixMilli()}},
		{"-1.5d", "10d", Window{FromMs: now.Add(-36 * time.Hour).UnixMilli(), ToMs: now.Add(204 * time.Hour).UnixMilli()}},
		{"-999999d", "", Window{FromMs: now.AddDate(0, 0, -999999).UnixMilli()}},
		{"2026-03-01", "1d", Window{FromMs: 1772323200000, ToMs: 1772409600000}},
		{"@1772323200000", "now", Window{FromMs: 1772323200000, ToMs: now.UnixMilli()}},
	} {
		if got, err := ParseWindow(x.from, x.to, now); err != nil || got != x.want {
			t.Errorf("%s to %s: %+v, %v", x.from, x.to, got, err)
		}
	}
	for _, x := range [][2]string{{"soon", ""}, {"NaNd", ""}, {"1e1d", ""}, {"999999999999d", ""}, {"", "x"}, {"5", "5"}, {"-1h", "-2h"}, {"", "0"}, {"", "@0"}, {"", "1970-01-01"}, {"-1h", "0"}} {
		if w, err := ParseWindow(x[0], x[1], now); err == nil {
			t.Errorf("%v is %+v", x, w)
		}
	}
}

func TestFormsOfATime(t *testing.T) {
	noon := time.Date(2026, 3, 4, 12, 0, 0, 0, time.UTC).UnixMilli()
	for _, separator := range []string{"T", " "} {
		for clock, later := range map[string]int64{"12:00": 0, "12:00:07": 7000, "12:00:07.250": 7250} {
			for zone, ahead := range map[string]int64{"": 0, "Z": 0, "+01:00": 3600_000, "+0100": 3600_000, "-0530": -19800_000} {
				text := "2026-03-04" + separator + clock + zone
				if ms, ok := ParseTime(text, time.Time{}); !ok || ms != noon+later-ahead {
					t.Errorf("%s: got %d, %t, want %d", text, ms, ok, noon+later-ahead)
				}
			}
		}
	}

	// The second has a plus sign that a URL has turned into a space.
	for _, text := range []string{"2026-03-04 ", "2026-03-04T12:00:00 0100", "2026-03-04 12", "2026-03-04T12:00+01"} {
		if ms, ok := ParseTime(text, time.Time{}); ok {
			t.Errorf("%q is %d", text, ms)
		}
	}
}

func TestCursors(t *testing.T) {
	c := Cursor{7: 5, 0: 12}
	if c.String() != "0:12,7:5" {
		t.Fatal(c)
	}
	if got, err := ParseCursor(c.String()); err != nil || !reflect.DeepEqual(got, c) {
		t.Errorf("%v, %v", got, err)
	}
	for _, bad := range []string{"0", "0:", "x:1", "0:1,", "-1:5"} {
		if _, err := ParseCursor(bad); err == nil {
			t.Errorf("%q is taken", bad)
		}
	}
}

func TestRanges(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		var list []Range
		in := make([]bool, 40)
		for range rapid.IntRange(0, 12).Draw(t, "ranges") {
			from := rapid.IntRange(0, 30).Draw(t, "from")
			to := rapid.IntRange(0, 39).Draw(t, "to")
			list = AddRange(list, Range{kafkaproto.Offset(from), kafkaproto.Offset(to)})
			for i := from; i < to; i++ {
				in[i] = true
			}
		}
		var want []Range
		for i, b := range in {
			switch {
			case !b:
			case i > 0 && in[i-1]:
				want[len(want)-1].To++
			default:
				want = append(want, Range{kafkaproto.Offset(i), kafkaproto.Offset(i + 1)})
			}
		}
		if !slices.Equal(list, want) {
			t.Fatalf("%v, want %v", list, want)
		}
	})
}

// asked is a broker with partitions of records that are found by their times, newest first.
type asked struct {
	parts [][]int64 // timestamps, by offset
	slow  bool      // each answer is unfinished after one partition
	err   error
}

func (b *asked) Request(_ context.Context, req kmsg.Request) (kmsg.Response, error) {
	if b.err != nil {
		return nil, b.err
	}
	q := req.(*Request).Query
	below, err := ParseCursor(q.Next)
	if err != nil {
		return nil, err
	}
	var found []Found
	for p, times := range b.parts {
		f := Found{Partition: Partition{Partition: int32(p), HighWatermark: kafkaproto.Offset(len(times))}}
		top, ok := below[int32(p)]
		if q.Next == "" {
			top = f.HighWatermark
		} else if !ok {
			continue
		}
		if b.slow && len(found) > 0 {
			f.Unfinished, f.Below = true, top
			found = append(found, f)
			continue
		}
		for o := top - 1; o >= 0; o-- {
			if times[o] >= q.FromMs {
				f.Records = append(f.Records, Record{ID: ID{Topic: kafkaproto.TopicID{1}, Partition: int32(p), Offset: o}, Timestamp: times[o]})
			}
			f.Indexed = AddRange(f.Indexed, Range{o, top})
		}
		found = append(found, f)
	}
	limit := 3
	if q.Latest {
		limit = 1
	}
	return &Response{Answer: Merge(found, q.Latest, limit, 1<<20)}, nil
}

// TestPages goes on until all is found, whatever one answer holds, and gives the newest first.
func TestPages(t *testing.T) {
	for _, slow := range []bool{false, true} {
		b := &asked{parts: [][]int64{{1, 4, 9}, {}, {2, 3, 8, 10, 11}, {7}}, slow: slow}
		c := New(b)
		var got []string
		for r, err := range c.History(t.Context(), Query{Topic: "t"}) {
			if err != nil {
				t.Fatal(err)
			}
			got = append(got, fmt.Sprintf("%d/%d", r.ID.Partition, r.ID.Offset))
		}
		want := []string{"2/4", "2/3", "0/2", "2/2", "3/0", "0/1", "2/1", "2/0", "0/0"}
		if slow { // then partition by partition
			slices.Sort(got)
			slices.Sort(want)
		}
		if !slices.Equal(got, want) {
			t.Errorf("slow %v: %v, want %v", slow, got, want)
		}
		latest, err := c.Latest(t.Context(), "t", nil)
		if err != nil || latest.Timestamp != 11 {
			t.Errorf("slow %v: latest is %+v, %v", slow, latest, err)
		}
		a, err := c.Find(t.Context(), Query{Topic: "t"})
		if err != nil || !a.Complete || len(a.Records) != 9 || !slices.Equal(a.Partitions[2].Indexed, []Range{{0, 5}}) {
			t.Errorf("slow %v: %+v, %v", slow, a, err)
		}
	}
}

func TestErrors(t *testing.T) {
	skipped := Answer{Topic: "t", Partitions: []Partition{{Partition: 3, Skipped: []Skip{{Range{5, -1}, "nobody leads it"}}}}}
	skipped.SetComplete()
	if _, err := skipped.One(); !errors.Is(err, ErrIncomplete) || errors.Is(err, ErrNone) {
		t.Errorf("%v", err)
	}
	said := "topic t does not exist"
	var resp Response
	raw := (&Response{ErrorCode: kerr.UnknownTopicOrPartition.Code, ErrorMessage: &said}).AppendTo(nil)
	if err := resp.ReadFrom(raw); err != nil {
		t.Fatal(err)
	}
	c := New(requester(func() (kmsg.Response, error) { return &resp, nil }))
	if _, err := c.Latest(t.Context(), "t", nil); !errors.Is(err, kerr.UnknownTopicOrPartition) {
		t.Errorf("%v", err)
	}
	if text, err := json.Marshal(skipped); err != nil || !bytes.Contains(text, []byte(`"skipped":[{"from":5,"to":-1,"reason":"nobody leads it"}]`)) {
		t.Errorf("%s, %v", text, err)
	}
}

type requester func() (kmsg.Response, error)

func (r requester) Request(context.Context, kmsg.Request) (kmsg.Response, error) { return r() }
