package meta

import (
	"fmt"
	"slices"
	"testing"

	"pgregory.net/rapid"

	"github.com/sluicelog/sluice/controller/limit"
	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/kafkaproto/feature"
	"github.com/sluicelog/sluice/kafkaproto/mirrors"
	"github.com/sluicelog/sluice/kafkaproto/restore"
)

const violation = "POLICY_VIOLATION"

func onLimit(prefix, words string) AlterResource {
	return AlterResource{Type: ResourceLimit, Name: prefix, Ops: opsOf(words)}
}

// limitedMachine has two brokers, the provisional topic t with one partition, and a limit for the whole cluster.
func limitedMachine(t tb, words string) *machine {
	m := protectingMachine(t, feature.Level14, nil, "")
	checkErr(t, words, lastError(t, m, onLimit("", words)), "")
	return m
}

func lastCreation(t tb, m *machine, c CreateTopics) error {
	rows := m.do(t, c).(CreateTopicsResult).Topics
	return rows[len(rows)-1].Err
}

func sized(name string, partitions int32, replicas int16) []NewTopic {
	return []NewTopic{{Name: name, Partitions: partitions, Replication: replicas}}
}

func TestLimitsAreStored(t *testing.T) {
	early := protectingMachine(t, feature.Level13, nil, "")
	checkErr(t, "level 13", lastError(t, early, onLimit("a", "max_partitions=1")), "UNSUPPORTED_VERSION")

	m := limitedMachine(t, "max_partitions=5 retention.ms=..05")
	checkErr(t, "a wildcard", lastError(t, m, onLimit("a*", "max_partitions=1")), "INVALID_REQUEST")
	checkErr(t, "an unknown key", lastError(t, m, onLimit("a", "partitions=1")), "INVALID_CONFIG")

	before := m.image
	checkErr(t, "a removal", lastError(t, m, onLimit("", "max_partitions")), "")
	loaded, err := Load(m.image.Snapshot())
	if got := fmt.Sprint(loaded.Limits().Values("")); err != nil || got != "map[retention.ms:..5]" || !m.image.BackupDiffers(before) {
		t.Errorf("got %s and %v", got, err)
	}

	checkErr(t, "the last removal", lastError(t, m, onLimit("", "retention.ms")), "")
	if m.image.Limits().Len() != 0 {
		t.Errorf("%v remain", m.image.Limits().All())
	}
}

func TestLimitsBindEachRequest(t *testing.T) {
	m := limitedMachine(t, "max_partitions=5 min_replicas=2 retention.ms=..604800000")
	checkErr(t, "one replica", lastCreation(t, m, CreateTopics{Topics: sized("a", 1, 1)}), violation)
	checkErr(t, "a dry run", lastCreation(t, m, CreateTopics{Topics: sized("a", 5, 2), ValidateOnly: true}), violation)
	both := slices.Concat(sized("a", 3, 2), sized("b", 2, 2))
	checkErr(t, "two in one dry run", lastCreation(t, m, CreateTopics{Topics: both, ValidateOnly: true}), violation)
	checkErr(t, "two in one request", lastCreation(t, m, CreateTopics{Topics: both}), violation)

	for _, step := range []struct {
		total int32
		want  string
	}{{5, violation}, {4, ""}} {
		grown := m.do(t, CreatePartitions{Topics: []GrowTopic{{Name: "a", Count: step.total}}}).(CreatePartitionsResult)
		checkErr(t, "more partitions", grown.Topics[0].Err, step.want)
	}

	checkErr(t, "a setting", lastError(t, m, onTopic("retention.ms=-1")), violation)
	checkErr(t, "all settings", replaceError(t, m, onTopic("retention.ms=-1")), violation)
	checkErr(t, "a setting within the limit", lastError(t, m, onTopic("retention.ms=5")), "")

	shrink := ReassignPartition{Topic: "a", Replicas: []kafkaproto.NodeID{1}}
	moved := m.do(t, AlterPartitionReassignments{Partitions: []ReassignPartition{shrink}}).(PartitionsReassigned)
	checkErr(t, "fewer replicas", moved.Partitions[0].Err, violation)
}

func TestLimitsSpareWhatABrokerNeeds(t *testing.T) {
	m := limitedMachine(t, "max_partitions=1 min_replicas=3 retention.ms=..5")
	checkErr(t, "an internal topic", lastCreation(t, m, CreateTopics{Topics: sized(ConsumerOffsets, 5, 1), Internal: true}), "")
	checkErr(t, "dead letters", lastCreation(t, m, CreateTopics{Topics: sized("dlq", 1, 1), IgnoreLimits: true}), "")
	createWith(t, m, "view", "view.source=t view.filter=key='a'")

	version := m.do(t, ChangeMirror{Mirror: Mirror{Name: "m", State: mirrors.Active}}).(MirrorChanged).Version
	m.do(t, SyncMirror{Mirror: "m", Version: version, Topic: "copy", Partitions: 2, Config: map[string]string{"retention.ms": "-1"}})
	copied := m.image.Topic("copy")
	m.do(t, SyncMirror{Mirror: "m", Version: version, Topic: "copy", LocalID: copied.ID, LocalVersion: copied.Version, Partitions: 3})

	other := 3 - m.image.Topic("dlq").Partitions[0].Target()[0]
	move := ReassignPartition{Topic: "dlq", Replicas: []kafkaproto.NodeID{other}}
	moved := m.do(t, AlterPartitionReassignments{Partitions: []ReassignPartition{move}}).(PartitionsReassigned)
	checkErr(t, "a move", moved.Partitions[0].Err, "")

	var got []string
	for _, b := range m.image.TryLimits(m.env, nil).Breaches {
		got = append(got, fmt.Sprint(b.Topic, " ", b.Key, "=", b.Value))
	}
	want := []string{
		" max_partitions=5", "copy retention.ms=-1", "dlq min_replicas=1", "dlq retention.ms=604800000", "t retention.ms=604800000",
	}
	if !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}

func TestLimitsAreRestoredAndRejectNoRestoredTopic(t *testing.T) {
	old := limitedMachine(t, "max_partitions=0")
	checkErr(t, "a second limit", lastError(t, old, onLimit("a", "max_partitions=1")), "")
	m := protectingMachine(t, feature.Level14, nil, "")
	checkErr(t, "emptying", deletionError(t, m, TopicRef{Name: "t"}), "")
	checkErr(t, "a limit of its own", lastError(t, m, onLimit("a", "max_partitions=2")), "")

	m.do(t, m.restoreStep(restore.Fencing))
	load := m.restoreStep(restore.Loading)
	load.Topics = []RestoredTopic{{Name: "t", Seeds: make([]Seed, 1)}}
	records, _ := old.image.BackupRecords()
	for _, r := range records {
		if topic, isTopic := r.(topicRecord); isTopic {
			topic.ID[0]++ // Both machines draw the same ids.
			r = topic
		}
		text, err := EncodeRecord(r)
		checkErr(t, "encoding", err, "")
		load.Records = append(load.Records, string(text))
	}
	m.do(t, load)

	got := fmt.Sprint(m.image.Limits().Values(""), m.image.Limits().Values("a"), names(m.image))
	if want := "map[max_partitions:0] map[max_partitions:2] [t]"; got != want {
		t.Errorf("got %s, want %s", got, want)
	}
}

func TestTrialPredictsTheRequests(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		m := limitedMachine(t, "max_partitions=8 min_replicas=2")
		checkErr(t, "a limit", lastError(t, m, onLimit("a", "max_partitions=4 retention.ms=..5")), "")

		var planned []limit.Planned
		for _, name := range rapid.Permutation([]string{"a1", "a2", "a3", "b1", "b2"}).Draw(t, "names") {
			planned = append(planned, limit.Planned{
				Name:       name,
				Partitions: rapid.SampledFrom([]int32{-1, 2, 3}).Draw(t, "partitions"),
				Replicas:   rapid.SampledFrom([]int16{-1, 1, 2}).Draw(t, "replicas"),
				Config:     map[string]string{"retention.ms": rapid.SampledFrom([]string{"05", "5", "-1"}).Draw(t, "retention")},
			})
		}

		trial := m.image.TryLimits(m.env, planned)
		for _, p := range planned {
			topics := sized(p.Name, p.Partitions, p.Replicas)
			topics[0].Config = []ConfigValue{{Name: "retention.ms", Value: new(p.Config["retention.ms"])}}
			if err := lastCreation(t, m, CreateTopics{Topics: topics}); fmt.Sprint(err) != fmt.Sprint(trial.Rejected[p.Name]) {
				t.Fatalf("%+v: the request gives %v, and the trial %v", p, err, trial.Rejected[p.Name])
			}
		}
		if left := m.image.TryLimits(m.env, nil).Breaches; left != nil {
			t.Fatalf("the requests broke a limit: %v", left)
		}
	})
}
