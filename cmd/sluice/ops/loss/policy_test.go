package loss

import (
	"maps"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicelog/sluice/controller/config"
	"github.com/sluicelog/sluice/controller/removal"
	"github.com/sluicelog/sluice/kafkaproto"
)

type choices map[string][]string

var (
	ages, sizes, policies = []string{"-1", "0", "1000", "7200000"}, []string{"-1", "0", "100", "10000"}, []string{"", "delete", "compact", "compact,delete"}

	topicChoices = choices{
		"retention.ms": ages, "retention.bytes": sizes, "cleanup.policy": policies, "min.compaction.lag.ms": ages[1:], "delete.retention.ms": ages[1:],
		config.RemoteEnableKey: {"true", "false"}, config.RetentionPolicyKey: {"acked", "limits"}, config.AckedGroupsKey: {"", "a", "b", "a,b"},
	}
	brokerChoices = choices{
		"log.retention.ms": ages, "log.retention.bytes": sizes, "log.cleanup.policy": policies,
		"log.cleaner.min.compaction.lag.ms": ages[1:], "log.cleaner.delete.retention.ms": ages[1:],
	}
)

func (c choices) draw(r *rand.Rand) map[string]string {
	values := make(map[string]string)
	for _, key := range slices.Sorted(maps.Keys(c)) {
		if r.IntN(2) == 0 {
			values[key] = c[key][r.IntN(len(c[key]))]
		}
	}
	return values
}

// change returns values that differ from old in a few keys, and the operations that lead there.
func (c choices) change(r *rand.Rand, old map[string]string) (next map[string]string, ops []kadm.AlterConfig) {
	next, other := maps.Clone(old), c.draw(r)
	for _, key := range slices.Sorted(maps.Keys(c)) {
		if value, set := other[key]; r.IntN(3) > 0 {
			continue
		} else if set {
			next[key], ops = value, append(ops, kadm.AlterConfig{Op: kadm.SetConfig, Name: key, Value: &value})
		} else {
			delete(next, key)
			ops = append(ops, kadm.AlterConfig{Op: kadm.DeleteConfig, Name: key})
		}
	}
	return next, ops
}

// record is what the log's deletion rules know of a record.
type record struct {
	age                         time.Duration
	newerBytes                  int64
	replaced, tombstone, remote bool
	finishedBy                  []string
}

// deleted models a log with the configuration that the broker gives it.
func (r record) deleted(t *config.Topic) bool {
	c := t.StoreConfig(kafkaproto.PartitionID{})
	waiting := slices.ContainsFunc(t.AckedGroups, func(group string) bool { return !slices.Contains(r.finishedBy, group) })
	return c.Delete && (c.RetentionAge >= 0 && r.age > c.RetentionAge || c.RetentionBytes >= 0 && r.newerBytes > c.RetentionBytes) ||
		c.Compact && (r.replaced && r.age > c.MinCompactionLag || r.tombstone && r.age > c.DeleteRetention) ||
		r.remote && !c.Tiering.Enabled || len(t.AckedGroups) > 0 && !waiting
}

func allRecords() (all []record) {
	for _, age := range []time.Duration{0, time.Millisecond, time.Minute, 3 * time.Hour, 30 * time.Hour, 1000 * time.Hour} {
		for _, bytes := range []int64{0, 10, 1000, 1e6} {
			for _, groups := range [][]string{nil, {"a"}, {"b"}, {"a", "b"}} {
				for flags := range 8 {
					all = append(all, record{age, bytes, flags&1 != 0, flags&2 != 0, flags&4 != 0, groups})
				}
			}
		}
	}
	return all
}

// described returns the stack that a client rebuilds from a broker's response.
func described(s stack, empty *config.Static) stack {
	var entries []kmsg.DescribeConfigsResponseResourceConfig
	for _, e := range s.layers().DescribeTopicKeys(s.topic, retentionKeys) {
		entry := kmsg.DescribeConfigsResponseResourceConfig{Name: e.Name, Value: e.Value}
		for _, synonym := range e.Synonyms {
			entry.ConfigSynonyms = append(entry.ConfigSynonyms, kmsg.DescribeConfigsResponseResourceConfigConfigSynonym{
				Name: synonym.Name, Value: synonym.Value, Source: kmsg.ConfigSource(synonym.Source),
			})
		}
		entries = append(entries, entry)
	}
	return stackOf(entries, empty)
}

// TestRisksOfGeneratedChanges changes a random layer. Every change that deletes a record that was kept is reported.
func TestRisksOfGeneratedChanges(t *testing.T) {
	empty, _, err := config.NewStatic()
	if err != nil {
		t.Fatal(err)
	}
	records, reported, harmless := allRecords(), 0, 0
	for seed := range uint64(3000) {
		r := rand.New(rand.NewPCG(seed, 0))
		static := brokerChoices.draw(r)
		static["log.retention.hours"] = []string{"-1", "2", "168"}[r.IntN(3)]
		now := stack{topicChoices.draw(r), brokerChoices.draw(r), brokerChoices.draw(r), empty.With("file", static), removal.Waiting{}}
		next, seen := now, described(now, empty)
		var ops []kadm.AlterConfig
		var judged stack
		switch r.IntN(4) {
		case 0:
			next.broker, ops = brokerChoices.change(r, now.broker)
			judged = seen.alterBroker(ops, false)
		case 1:
			next.cluster, ops = brokerChoices.change(r, now.cluster)
			judged = seen.alterBroker(ops, true)
		default:
			next.topic, ops = topicChoices.change(r, now.topic)
			_ = now.layers().ChangeTiering(now.topic, next.topic) // The controller may add the cleanup policy.
			judged = seen.alterTopic(ops)
		}
		before, after := now.inForce(), next.inForce()
		found := risks(seen.inForce(), judged.inForce())
		lost := slices.IndexFunc(records, func(r record) bool { return !r.deleted(before) && r.deleted(after) })
		if lost >= 0 && len(found) == 0 {
			t.Fatalf("seed %d: no risk from\n%+v to\n%+v, which deletes %+v", seed, now, next, records[lost])
		}
		// A retention limit that is in force already can delete the same records.
		strict := before.Delete && (before.RetentionAge >= 0 || before.RetentionBytes >= 0)
		if lost < 0 && len(found) > 0 && !strict {
			t.Fatalf("seed %d: risks %v from\n%+v to\n%+v, which deletes nothing", seed, found, now, next)
		}
		if len(found) > 0 {
			reported++
		} else {
			harmless++
		}
	}
	if reported < 300 || harmless < 300 {
		t.Errorf("%d changes with risks and %d without", reported, harmless)
	}
}

func TestListOperations(t *testing.T) {
	s := stack{topic: map[string]string{config.AckedGroupsKey: "a,b"}}
	got := s.alterTopic([]kadm.AlterConfig{
		{Op: kadm.SubtractConfig, Name: config.AckedGroupsKey, Value: new("a, c")}, {Op: kadm.AppendConfig, Name: "cleanup.policy", Value: new("compact")},
	}).topic
	if want := map[string]string{config.AckedGroupsKey: "b", "cleanup.policy": "delete,compact"}; !maps.Equal(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
}
