package mirror

import (
	"errors"
	"log/slog"
	"slices"
	"strings"
	"testing"

	"github.com/sluicelog/sluice/controller/meta"
	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/kafkaproto/feature"
	"github.com/sluicelog/sluice/kafkaproto/mirrors"
)

// complete is a mirror to which everything has arrived.
func complete() *observed {
	at := func(offset kafkaproto.Offset) offsets {
		return offsets{{Topic: "t"}: offset, {Topic: "t", Partition: 1}: offset}
	}
	return &observed{
		rows:   []mirrors.Partition{{Topic: "t", State: mirrors.Copying, End: 10}, {Topic: "t", Partition: 1, State: mirrors.Idle, End: 10}},
		source: &sourceEnds{at(10), at(10), at(10)}, level: feature.Level6, nextProducer: meta.MirrorProducerIDs, letterTopics: []string{"t"},
	}
}

func TestGaps(t *testing.T) {
	first, failure := kafkaproto.TopicPartition{Topic: "t"}, errors.New("failed")
	groups := func(o *observed) {
		o.found.fail(gapPositions, "", "a", failure)
		o.found.fail(gapPositions, "", "a:b", failure)
	}
	unvalidated := func(o *observed) { o.unvalidated = map[string][]string{"t": {"confluent.value.schema.validation"}} }
	const promotes, waits, refuses = "promotes", "waits", "refuses"
	for name, c := range map[string]struct {
		change        func(*observed)
		accept        string
		gaps, outcome string
	}{
		"complete":         {func(*observed) {}, "", "", promotes},
		"notes":            {func(o *observed) { o.found.warnf("t", "", "source: x"); o.found.repeatf("t", "g", "x") }, "", "", promotes},
		"lag":              {func(o *observed) { o.rows[0].End, o.rows[1].End = 9, 8 }, "", "records:t", waits},
		"unknown lag":      {func(o *observed) { o.source, o.rows[0].Lag = nil, -1 }, "", "records:t", waits},
		"no leader":        {func(o *observed) { o.rows[0] = unknownPartition(first) }, "", "records:t", waits},
		"writes":           {func(o *observed) { o.source.before[first] = 9 }, "", "records:t", refuses},
		"open there":       {func(o *observed) { o.source.stable[first] = 9 }, "", "records:t", refuses},
		"open here":        {func(o *observed) { o.open = []transaction{{Topic: "t"}} }, "", "records:t", refuses},
		"stopped":          {func(o *observed) { o.rows[0].State = mirrors.Stopped }, "records records:t", "records:t", refuses},
		"paused":           {func(o *observed) { o.paused = true }, "", "records", refuses},
		"source":           {func(o *observed) { o.found.fail(gapSource, "", "", failure) }, "source", "source", refuses},
		"one accepted":     {groups, "positions:a", "positions:a positions:a:b", refuses},
		"each accepted":    {groups, "positions:a positions:a:b", "positions:a positions:a:b", promotes},
		"kind accepted":    {groups, "positions", "positions:a positions:a:b", promotes},
		"other kind":       {groups, "group-settings:a groups", "positions:a positions:a:b", refuses},
		"accepted and lag": {func(o *observed) { groups(o); o.rows[0].End = 9 }, "positions", "positions:a positions:a:b records:t", waits},
		"producer ids":     {func(o *observed) { o.nextProducer = 1000 }, "", "producer-ids", refuses},
		"level 5":          {func(o *observed) { o.level = feature.Level5 }, "", "topic-ids:t", refuses},
		"no dead letters":  {func(o *observed) { o.level, o.letterTopics = feature.Level5, nil }, "", "", promotes},
		"unvalidated":      {unvalidated, "", "validation:t", refuses},
		"accepted as is":   {unvalidated, "validation", "validation:t", promotes},
		"its notes": {func(o *observed) {
			o.found = notes{{Group: "g", Text: "x", Blocking: true}, {Topic: "t", Text: "y: z", Blocking: true}, {Text: "x", Blocking: true}}
		}, "", "positions:g source topics:t", refuses},
	} {
		o := complete()
		c.change(o)
		gaps, names, outcome := gapsOf(o, strings.Fields(c.accept)), []string{}, promotes
		for _, g := range gaps {
			if names = append(names, g.Name); g.Text == "" || g.Remedy == "" {
				t.Errorf("%s: %+v lacks a text or a remedy", name, g)
			}
		}
		if wait, err := verdict(gaps); err != nil {
			outcome = refuses
		} else if wait {
			outcome = waits
		}
		if got := strings.Join(names, " "); got != c.gaps || outcome != c.outcome {
			t.Errorf("%s: %s with the gaps %q, want %s with %q", name, outcome, got, c.outcome, c.gaps)
		}
	}
}

func TestAcceptRejectsUnknownAndRequiredGaps(t *testing.T) {
	for name, valid := range map[string]bool{"groups": true, "positions:a:b": true, "records:t": false, "source": false, "position": false, "": false} {
		if err := checkAccept([]string{name}); (err == nil) != valid {
			t.Errorf("%q: %v", name, err)
		}
	}
}

func TestBoardKeepsBlockingNotes(t *testing.T) {
	var found notes
	for range maxNotes {
		found.repeatf("", "g", "x")
	}
	found.fail(gapPositions, "", "z", errors.New("failed"))
	var board noteBoard
	board.replace(found, slog.New(slog.DiscardHandler))
	if !slices.Contains(board.get(), found[maxNotes]) {
		t.Error("the limit dropped a gap")
	}
}
