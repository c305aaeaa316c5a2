package partitioning

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/sluicelog/sluice/cmd/sluice/calls/uses"
	"github.com/sluicelog/sluice/cmd/sluice/internal/wording"
	"github.com/sluicelog/sluice/cmd/sluice/ops"
	"github.com/sluicelog/sluice/cmd/sluice/ops/browse"
	"github.com/sluicelog/sluice/cmd/sluice/ops/erasure"
	"github.com/sluicelog/sluice/cmd/sluice/ops/topics"
)

const (
	// keySample is how many records show which partitioner has filled a topic.
	keySample = 200
	// patience bounds the retries of the checks, which are optional.
	patience = 5 * time.Second
	// A Placement begins no lookup after this many, or after this much time in them.
	maxLookups    = 100
	maxLookupTime = 2 * time.Second
)

// Finding says why a record may not replace the value of its key. The zero value means that nothing is known against it.
type Finding struct {
	Text string
	// Fitting is the partitioner that the user should choose. It is empty if none helps, or if the user has chosen.
	Fitting string
	// Unchecked is true if the key could not be looked up.
	Unchecked bool
}

// Warning returns the text, or "". The remedy is a format for the name of a partitioner.
func (f Finding) Warning(remedy string) string {
	if f.Fitting == "" {
		return f.Text
	}
	return f.Text + "; " + fmt.Sprintf(remedy, f.Fitting)
}

// Refusal returns the warning as an error if choosing a partitioner resolves it.
func (f Finding) Refusal(remedy string) error {
	if f.Fitting == "" {
		return nil
	}
	return ops.Errorf(ops.Conflict, "%s", f.Warning(remedy))
}

// Placement judges the new records of a topic. In a compacted topic, a record replaces only those of its own partition.
type Placement struct {
	partitioner Partitioner
	producer    *ops.Client
	topic       erasure.Topic

	inspected bool
	// partitions is 0 unless the topic is known to be compacted.
	partitions int

	sample  []browse.Record
	sampled *Finding

	lookups    int
	lookupTime time.Duration
}

// Open returns the placement of a topic, which the caller must close. It sends no request yet. Its reads have their own
// client id, so that they neither count as a use of the topic nor earn a producer an ACL.
func (p Partitioner) Open(c *ops.Client, topic string) (*Placement, error) {
	details, err := c.With(kgo.ClientID(uses.DetailsClientID))
	if err != nil {
		return nil, err
	}
	return &Placement{partitioner: p, producer: c, topic: erasure.Topic{Client: details, Name: topic, Patience: patience}}, nil
}

// Close may run during a check.
func (pl *Placement) Close() { pl.topic.Client.Close() }

// matters reports whether the topic is known to be compacted and to have several partitions.
func (pl *Placement) matters(ctx context.Context) bool {
	if !pl.inspected {
		pl.inspected = true
		pl.partitions = pl.compactedPartitions(ctx)
	}
	return pl.partitions > 0
}

func (pl *Placement) compactedPartitions(ctx context.Context) int {
	ctx, cancel := ops.Optional(ctx)
	defer cancel()
	if !topics.MayRead(ctx, pl.producer, pl.topic.Name) { // The broker would audit the denial.
		return 0
	}

	details, err := pl.producer.Topics(ctx, pl.topic.Name)
	if err != nil || len(details[0].Partitions) < 2 {
		return 0
	}
	if policy, err := pl.topic.Policy(ctx); err != nil || !policy.Compacted {
		return 0
	}
	return len(details[0].Partitions)
}

// Check judges a record by the partitions in which its key has a value. A value for a new key is judged by Sampled,
// because the topic's other producers would write that key elsewhere. A record that has a partition only gets warnings.
func (pl *Placement) Check(ctx context.Context, r *kgo.Record) Finding {
	if r.Key == nil || !pl.matters(ctx) {
		return Finding{}
	}
	isValue := r.Value != nil
	if isValue && (!ByKey(r) || pl.Sampled(ctx) == Finding{}) { // A lookup can scan the topic.
		return Finding{}
	}

	live, known := pl.live(ctx, r.Key)
	switch {
	case isValue && len(live) == 0:
		return pl.Sampled(ctx)
	case !known:
		return Finding{Text: "a tombstone deletes a key only in its own partition, and the other partitions could not be searched", Unchecked: true}
	}
	return pl.missed(r, live)
}

// CheckSuspect is Check for steady writes. It looks a tombstone up only if the sample has misplaced keys, and reports no
// key that it could not look up.
func (pl *Placement) CheckSuspect(ctx context.Context, r *kgo.Record) Finding {
	if r.Key == nil || pl.Sampled(ctx) == (Finding{}) {
		return Finding{}
	}
	if found := pl.Check(ctx, r); !found.Unchecked {
		return found
	}
	return Finding{}
}

// missed reports the partitions in which a key keeps a value after a record.
func (pl *Placement) missed(r *kgo.Record, live []int32) Finding {
	target := r.Partition
	if ByKey(r) {
		target = int32(pl.partitioner.Place(r.Key, pl.partitions))
	}
	var others []string
	for _, partition := range live {
		if partition != target {
			others = append(others, fmt.Sprint(partition))
		}
	}
	if len(others) == 0 {
		return Finding{}
	}

	f := Finding{Text: fmt.Sprintf("a record in partition %d does not replace key %.80q of compacted topic %s, which has a value in partition %s",
		target, r.Key, pl.topic.Name, strings.Join(others, ", "))}
	if len(live) == 1 && ByKey(r) && !pl.partitioner.Chosen {
		f.Fitting = pl.fitting(r.Key, live[0])
	}
	if f.Fitting == "" && r.Value == nil {
		f.Text += "; sluice topic erase covers all partitions"
	}
	return f
}

// fitting names a partitioner that puts a key into a partition, or returns "". Of several, it prefers the one of the sample.
func (pl *Placement) fitting(key []byte, partition int32) string {
	fit := slices.DeleteFunc(slices.Clone(partitioners), func(p Partitioner) bool { return p.Place(key, pl.partitions) != int(partition) })
	if len(fit) == 0 {
		return ""
	}
	return slices.MinFunc(fit, func(a, b Partitioner) int { return pl.misplaced(a) - pl.misplaced(b) }).Name
}

func (pl *Placement) live(ctx context.Context, key []byte) (partitions []int32, known bool) {
	if pl.lookups >= maxLookups || pl.lookupTime >= maxLookupTime {
		return nil, false
	}
	ctx, cancel := ops.Optional(ctx)
	defer cancel()

	began := time.Now()
	partitions, err := pl.topic.Live(ctx, key)
	pl.lookups++
	pl.lookupTime += time.Since(began)
	return partitions, err == nil
}

// Sampled judges the partitioner by some records of the topic, for keys that are new or not known yet.
func (pl *Placement) Sampled(ctx context.Context) Finding {
	if !pl.matters(ctx) {
		return Finding{}
	}
	if pl.sampled == nil {
		ctx, cancel := ops.Optional(ctx)
		defer cancel()
		if page, err := browse.Read(ctx, pl.topic.Client, browse.Query{Topic: pl.topic.Name, Limit: keySample}); err == nil {
			pl.sample = slices.DeleteFunc(page.Records, func(r browse.Record) bool { return len(r.Key) == 0 })
		}
		pl.sampled = new(pl.judgeSample())
	}
	return *pl.sampled
}

func (pl *Placement) judgeSample() Finding {
	misplaced := pl.misplaced(pl.partitioner)
	if misplaced == 0 {
		return Finding{}
	}

	advice := "no partitioner fits all of them"
	if at := slices.IndexFunc(partitioners, func(p Partitioner) bool { return pl.misplaced(p) == 0 }); at >= 0 {
		advice = "the partitioner " + partitioners[at].Name + " fits all of them"
		if !pl.partitioner.Chosen {
			text := "new records would not replace those of compacted topic " + pl.topic.Name + ", whose keys are placed differently"
			return Finding{Text: text, Fitting: partitioners[at].Name}
		}
	}
	return Finding{Text: fmt.Sprintf(
		"%d of %s of compacted topic %s are not where the partitioner %s puts their keys, so new records would not replace them; %s",
		misplaced, wording.Count(int64(len(pl.sample)), "sampled record"), pl.topic.Name, pl.partitioner.Name, advice)}
}

// misplaced counts the sampled records that a partitioner would put elsewhere.
func (pl *Placement) misplaced(p Partitioner) (n int) {
	for _, r := range pl.sample {
		if p.Place(r.Key, pl.partitions) != int(r.ID.Partition) {
			n++
		}
	}
	return n
}

// Judge returns the first Finding of Placement.Check for records of one topic.
func (p Partitioner) Judge(ctx context.Context, c *ops.Client, all ...*kgo.Record) (Finding, error) {
	return p.judge(ctx, c, (*Placement).Check, all)
}

// JudgeSuspects is Judge with Placement.CheckSuspect.
func (p Partitioner) JudgeSuspects(ctx context.Context, c *ops.Client, all ...*kgo.Record) (Finding, error) {
	return p.judge(ctx, c, (*Placement).CheckSuspect, all)
}

type recordCheck func(*Placement, context.Context, *kgo.Record) Finding

func (p Partitioner) judge(ctx context.Context, c *ops.Client, check recordCheck, all []*kgo.Record) (Finding, error) {
	if len(all) == 0 {
		return Finding{}, nil
	}
	pl, err := p.Open(c, all[0].Topic)
	if err != nil {
		return Finding{}, err
	}
	defer pl.Close()

	for _, r := range all {
		if found := check(pl, ctx, r); found.Text != "" {
			return found, nil
		}
	}
	return Finding{}, nil
}
