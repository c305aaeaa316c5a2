//go:build synctests

package combination

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/sluicelog/sluice/compat/rigs/bubble"
	"github.com/sluicelog/sluice/controller/config"
)

// TestPlainOracle needs no ledger: each user does the same on a plain topic and on topics with features, and must not notice
// a difference. A broker stops and starts between her runs, and then the copy of the featured topics takes over.
func TestPlainOracle(t *testing.T) {
	t.Parallel()
	for _, where := range []placement{mirrored, inBucket} {
		t.Run(string(where), func(t *testing.T) {
			bubble.Test(t, func(t *testing.T) { newOracle(t, where).play() })
		})
	}
}

// oracle is a cluster with a plain topic of each shape, and its twins.
type oracle struct {
	*cell
	plain, featured []*consumer
	models          map[*consumer]*consumer  // the same user on the plain topic
	sessions        map[*consumer][]*session // one for each round
	written         map[partition]int
}

func newOracle(t *testing.T, where placement) *oracle {
	o := &oracle{
		cell: startCell(t, 1, where, outage{}, "log.local.retention.ms=1000"), models: map[*consumer]*consumer{},
		sessions: map[*consumer][]*session{}, written: map[partition]int{},
	}
	for _, shape := range []struct {
		name     string
		replicas [][]int32
		config   settings
	}{
		{"replicated", [][]int32{{o.victimID(), o.otherID(1), o.otherID(2)}}, settings{}},
		{single, o.singleReplicas(), settings{}},
		{relaxed, o.singleReplicas(), settings{"sluice.durability": "relaxed"}},
	} {
		plain, copied := "plain-"+shape.name, "copied-"+shape.name
		o.createOn(plain, shape.config, shape.replicas)
		add := func(name string, more settings) {
			if maps.Copy(more, shape.config); where == inBucket {
				more[config.RemoteEnableKey], more["segment.ms"] = "true", "500"
			}
			o.createOn(name, more, shape.replicas)
			o.subjects = append(o.subjects, &subject{name: name})
		}
		add(copied, settings{})
		for _, u := range users {
			model, twin, listed := newConsumer(u, plain, false), newConsumer(u, copied, false), newConsumer(u, "acked-"+shape.name+"-"+u.name, true)
			add(listed.topic, settings{"retention.policy": "acked", "retention.acked.groups": listed.group})
			o.plain, o.featured, o.models[twin], o.models[listed] = append(o.plain, model), append(o.featured, twin, listed), model, model
		}
	}
	o.Healthy()
	if o.spare = spare(&backup{}); where == mirrored {
		o.spare = newMirror(o.cell, "--topics (copied|acked)-.*")
	}
	return o
}

func (o *oracle) play() {
	both := slices.Concat(o.plain, o.featured)
	o.round(both)
	o.Must(o.victim.Stop())
	o.inFault = true
	o.round(both)
	o.victim.Restart()
	o.inFault = false
	o.Healthy()
	o.round(both)
	o.round(both)
	o.requireRemovals()

	o.addPartitions(both)
	o.round(o.plain)
	o.round(o.plain)
	o.write(o.featured) // The backlog of this round crosses the takeover.
	o.awaitRecords()
	blocking := o.blockingGroups()
	if m, ok := o.spare.(mirror); ok {
		o.Site = m.Site
		o.Must(within(func() error { return o.Try("mirror promote standby --yes").Err() }))
	} else {
		time.Sleep(4 * time.Second) // Positions pass the barrier with later backups.
		o.spare.awaitSettings(o.cell)
		o.crash()
		o.spare.takeOver(o.cell)
		o.confirmSettings()
	}
	o.Must(within(func() error {
		if got := o.blockingGroups(); !slices.Equal(got, blocking) {
			return fmt.Errorf("%v block acked retention on the copy, and %v did before", got, blocking)
		}
		return nil
	}))
	o.read(o.featured)
	o.round(o.featured)
	for _, c := range o.featured {
		for n, got := range o.sessions[c] {
			want := o.sessions[o.models[c]][n]
			if err := cmp.Or(got.err, compareRecords(c, got, want, o.sessions[c][:n]), compareOffsets(c, got, want)); err != nil {
				o.T.Errorf("%s on %s, in round %d: %v", c.name, c.topic, n+1, err)
				break
			}
		}
	}
}

// addPartitions grows the replicated topics while their groups are stopped. The copy must know that they are unread.
func (o *oracle) addPartitions(all []*consumer) {
	var topics []string
	for _, c := range all {
		if strings.Contains(c.topic, "-replicated") && !slices.Contains(topics, c.topic) {
			topics = append(topics, c.topic)
		}
	}
	o.Sluice("topic add-partitions --add 1 --force " + strings.Join(topics, " "))
	o.Healthy()
}

func (o *oracle) blockingGroups() (groups []string) {
	for _, f := range o.Health() {
		if f.Kind == "retention_blocked" {
			groups = append(groups, f.Group)
		}
	}
	slices.Sort(groups)
	return slices.Compact(groups)
}

func (o *oracle) round(all []*consumer) {
	o.write(all)
	o.read(all)
}

// write adds the same records to the topics of some consumers. They are a backfill, with timestamps that have expired.
func (o *oracle) write(all []*consumer) {
	producer := o.newSender(patience)
	defer producer.stop()
	var records []*kgo.Record
	o.layout(o.Site).EachPartition(func(p kadm.PartitionDetail) {
		at := partition{p.Topic, p.Partition}
		for i := 0; i < 6 && !o.mayBeOffline(p) && slices.ContainsFunc(all, func(c *consumer) bool { return c.topic == p.Topic }); i++ {
			value := fmt.Append(nil, p.Partition, "/", o.written[at])
			records = append(records, &kgo.Record{Topic: p.Topic, Partition: p.Partition, Value: value, Timestamp: time.Now().AddDate(0, -1, 0)})
			o.written[at]++
		}
	})
	o.Must(producer.ProduceSync(producer.ctx, records...).FirstErr())
}

func (o *oracle) read(all []*consumer) {
	o.runConsumers(all, byHabit)
	for _, c := range all {
		if o.sessions[c] = append(o.sessions[c], c.session); c.err != nil && o.models[c] == nil {
			o.T.Fatalf("%s fails on %s: %v", c.name, c.topic, c.err)
		}
	}
}

// requireRemovals shows that the features are at work: records are deleted, or are only in the bucket.
func (o *oracle) requireRemovals() {
	o.Must(within(func() error {
		local := o.ends(o.Site, (*kadm.Client).ListLocalLogStartOffsets)
		if local[partition{"acked-replicated-rewinds", 0}] == 0 || o.where == inBucket && local[partition{"copied-replicated", 0}] == 0 {
			return fmt.Errorf("the brokers still have the first records: %v", local)
		}
		return nil
	}))
	time.Sleep(time.Second)
}

// compareOffsets requires the plain topic's results of OffsetFetch. Acked retention may raise them up to her highest commit.
// It may also delete the records that she has finished just after she seeks back to them. She then commits the offset of the seek,
// and gets that commit while the leader, which knows the log start, is down.
func compareOffsets(c *consumer, got, want *session) error {
	if len(got.answers) != len(want.answers) {
		return errors.New("OffsetFetch returns other partitions than for the plain topic")
	}
	for i, a := range got.answers {
		plain := want.answers[i].offset
		isHerSeek := c.listed && a.offset == a.commit && plain <= a.finished && !slices.Contains(got.online, a.partition)
		if a.offset < plain && !isHerSeek || a.offset > plain && (!c.listed || a.offset > a.finished) {
			return fmt.Errorf("OffsetFetch returns %d for partition %d, and %d for the plain topic", a.offset, a.partition, plain)
		}
	}
	return nil
}

// compareRecords requires every record that the plain topic gives her. Acked retention may withhold those that she has received
// and committed in an earlier session.
func compareRecords(c *consumer, got, want *session, earlier []*session) error {
	for _, r := range want.received {
		has := func(s *session) bool {
			return slices.ContainsFunc(s.received, func(other receipt) bool { return other.offset == r.offset && other.value == r.value })
		}
		first := slices.IndexFunc(got.answers, func(a answer) bool { return a.partition == r.number })
		isFinished := c.listed && first >= 0 && r.offset < got.answers[first].finished && slices.ContainsFunc(earlier, has)
		if !has(got) && !isFinished {
			return fmt.Errorf("only the plain topic gives her offset %d of partition %d, which she has not finished", r.offset, r.number)
		}
	}
	return nil
}
