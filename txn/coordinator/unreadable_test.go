package coordinator

import (
	"errors"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/sluicelog/sluice/controller/coord"
	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/kafkaproto/batch"
)

func TestReplayOfUnreadableRecords(t *testing.T) {
	key, idle := encodeKey("a"), (&state{producer: pair(8, 0), next: none, lastEpoch: -1}).encode()
	newer := append([]byte{0, valueVersion + 1}, idle[2:]...)
	for name, c := range map[string]struct {
		records [][2][]byte
		skip    []string
		loads   bool
		fate    Fate // of a transaction that no readable record mentions
	}{
		"newer value":     {records: [][2][]byte{{key, newer}}},
		"newer key":       {records: [][2][]byte{{{0, 1, 0, 0}, idle}}},
		"truncated value": {records: [][2][]byte{{key, idle[:9]}}},
		"replaced":        {records: [][2][]byte{{key, newer}, {key, idle}}, loads: true},
		"deleted":         {records: [][2][]byte{{key, newer}, {key, nil}}, loads: true},
		"foreign keys":    {records: [][2][]byte{{[]byte("junk"), idle}, {nil, idle}, {{0, 0, 9}, idle}}, loads: true},
		"foreign value":   {records: [][2][]byte{{key, []byte("junk")}}, loads: true, fate: Live},
		"given up":        {records: [][2][]byte{{key, newer}}, skip: []string{StateTopic + "-0:0"}, loads: true, fate: Live},
		"others given up": {records: [][2][]byte{{key, idle}, {key, newer}}, skip: []string{StateTopic + "-0:0", StateTopic + "-1:9"}},
	} {
		t.Run(name, func(t *testing.T) {
			o := newOffice(t)
			options := o.s.o
			log, _ := options.Open(0)
			for _, r := range c.records {
				b := batch.NewBuilder(batch.BuilderOptions{})
				b.Add(batch.Record{Key: r[0], Value: r[1]})
				built, _ := b.Build()
				log.Append(built, 0, false)
			}
			options.Open, o.topic = coord.SkipUnreadable(c.skip, StateTopic, options.Open), 1
			s := New(options)
			defer s.Close()
			var fates []Fate
			var err error
			s.Reconcile([]Open{{Producer: pair(7, 0)}}, false, func(f []Fate, e error) { fates, err = f, e })
			want(t, "unavailable", errors.Is(err, kerr.CoordinatorNotAvailable), !c.loads)
			want(t, "reported", s.Unreadable() != nil, !c.loads)
			want(t, "fate", fates[0], c.fate)
			s.Resign(0)
			want(t, "reported after resigning", s.Unreadable(), nil)
		})
	}
}

func TestOverlongIDs(t *testing.T) {
	o := newOffice(t)
	for _, n := range []int{MaxIDBytes, MaxIDBytes + 1, 40_000, 1<<16 - 1, 1<<16 + 1} {
		id := strings.Repeat("a", n)
		got, err := decodeKey(encodeKey(id))
		want(t, "decoding", err, nil)
		want(t, "decoded length", len(got), n)
		_, err = o.init(id)
		want(t, "rejected", kafkaproto.Code(err) == kerr.InvalidRequest.Code, n > MaxIDBytes)
	}
}
