package meta

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"pgregory.net/rapid"

	"github.com/sluicelog/sluice/controller/config"
	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/kafkaproto/feature"
)

const (
	protect = config.ProtectionKey + "=true"
	lift    = config.ProtectionKey + "=false"
)

// protectingMachine has two brokers and the topic t with the given settings.
func protectingMachine(t tb, level feature.Level, static map[string]string, settings string) *machine {
	m := newMachine(t, static)
	m.image = Empty()
	m.env.BootstrapLevel = level
	m.do(t, InitCluster{ClusterID: "4L6g3nShT-eMCtK--X86sw"})
	for id := range kafkaproto.NodeID(2) {
		m.do(t, RegisterBroker{ID: id + 1, Directory: fmt.Sprint("dir", id), Features: featureRanges(feature.Newest())})
	}

	createWith(t, m, "t", settings)
	return m
}

func createWith(t tb, m *machine, name, settings string) {
	topic := NewTopic{Name: name, Partitions: -1, Replication: -1}
	for _, op := range opsOf(settings) {
		topic.Config = append(topic.Config, ConfigValue{Name: op.Name, Value: op.Value})
	}

	if err := m.do(t, CreateTopics{Topics: []NewTopic{topic}}).(CreateTopicsResult).Topics[0].Err; err != nil {
		t.Fatalf("create %s with %s: %v", name, settings, err)
	}
}

// opsOf parses words of the forms NAME=VALUE, which sets a setting, and NAME, which deletes it.
func opsOf(words string) []AlterOp {
	var ops []AlterOp
	for word := range strings.FieldsSeq(words) {
		if name, value, set := strings.Cut(word, "="); set {
			ops = append(ops, AlterOp{Name: name, Op: OpSet, Value: &value})
		} else {
			ops = append(ops, AlterOp{Name: name, Op: OpDelete})
		}
	}
	return ops
}

func onTopic(words string) AlterResource {
	return AlterResource{Type: ResourceTopic, Name: "t", Ops: opsOf(words)}
}

func onBroker(name, words string) AlterResource {
	return AlterResource{Type: ResourceBroker, Name: name, Ops: opsOf(words)}
}

// lastError returns the outcome of a command's last resource.
func lastError(t tb, m *machine, resources ...AlterResource) error {
	rows := m.do(t, AlterConfigs{Resources: resources}).(AlterConfigsResult).Resources
	return rows[len(rows)-1].Err
}

func deletionError(t tb, m *machine, ref TopicRef) error {
	return m.do(t, DeleteTopics{Topics: []TopicRef{ref}}).(DeleteTopicsResult).Topics[0].Err
}

func wantProtected(t *testing.T, what string, err error, words ...string) {
	t.Helper()
	checkErr(t, what, err, "POLICY_VIOLATION")
	for _, word := range append(words, config.ProtectionKey) {
		if err != nil && !strings.Contains(*kafkaproto.Message(err), word) {
			t.Errorf("%s: %q does not name %s", what, *kafkaproto.Message(err), word)
		}
	}
}

func TestProtectionNeedsLevel11(t *testing.T) {
	m := protectingMachine(t, feature.Level10, nil, "")
	checkErr(t, "topic", lastError(t, m, onTopic(protect)), "INVALID_CONFIG")
	checkErr(t, "default", lastError(t, m, onBroker("", protect)), "INVALID_CONFIG")
}

func TestProtectedTopicIsNotDeleted(t *testing.T) {
	for name, start := range map[string]func() *machine{
		"topic": func() *machine { return protectingMachine(t, feature.Level11, nil, protect) },
		"static default": func() *machine {
			return protectingMachine(t, feature.Level11, map[string]string{config.ProtectionKey: "true"}, "")
		},
		"dynamic default": func() *machine {
			m := protectingMachine(t, feature.Level11, nil, "")
			checkErr(t, "default", lastError(t, m, onBroker("", protect)), "")
			return m
		},
	} {
		m := start()
		wantProtected(t, name+", by name", deletionError(t, m, TopicRef{Name: "t"}))
		wantProtected(t, name+", by id", deletionError(t, m, TopicRef{ID: m.image.Topic("t").ID}))

		createWith(t, m, "view", "view.source=t view.filter=key='a'")
		checkErr(t, name+", a view", deletionError(t, m, TopicRef{Name: "view"}), "")

		checkErr(t, name+", lift", lastError(t, m, onTopic(lift)), "")
		checkErr(t, name+", afterwards", deletionError(t, m, TopicRef{Name: "t"}), "")
	}
}

func TestProtectedTopicKeepsItsRetention(t *testing.T) {
	const queue = "retention.policy=acked retention.acked.groups=a,b retention.acked.delay.ms=5 "
	for _, c := range []struct{ has, change, rejected string }{
		{change: "retention.ms=1000", rejected: "retention.ms"},
		{change: "retention.ms=-1"},
		{change: "retention.ms=604800000"},
		{has: "retention.ms=-1", change: "retention.ms", rejected: "retention.ms"},
		{has: "retention.ms=1000", change: "retention.ms"},
		{change: "retention.bytes=1000000000000", rejected: "retention.bytes"},
		{change: "cleanup.policy=compact", rejected: "cleanup.policy"},
		{change: "cleanup.policy="},
		{change: "segment.ms=1000 max.message.bytes=100 delete.retention.ms=0"},
		{has: "cleanup.policy=compact", change: "cleanup.policy=compact,delete", rejected: "cleanup.policy"},
		{has: "cleanup.policy=compact", change: "cleanup.policy=delete retention.ms=-1"},
		{has: "cleanup.policy=compact", change: "retention.ms=1 max.compaction.lag.ms=1000"},
		{has: "cleanup.policy=compact", change: "delete.retention.ms=0", rejected: "delete.retention.ms"},
		{has: "cleanup.policy=compact min.compaction.lag.ms=5", change: "min.compaction.lag.ms", rejected: "min.compaction.lag.ms"},
		{change: queue, rejected: "retention.policy"},
		{has: queue, change: "retention.acked.groups=a", rejected: "retention.acked.groups"},
		{has: queue, change: "retention.acked.groups=c,b,a"},
		{has: queue, change: "retention.acked.delay.ms=4", rejected: "retention.acked.delay.ms"},
		{has: queue, change: "retention.policy retention.acked.groups", rejected: "retention.ms"},
		{has: "remote.storage.enable=true", change: "local.retention.ms=1"},
		{
			has: "remote.storage.enable=true", change: "remote.storage.enable=false remote.log.delete.on.disable=true",
			rejected: "remote.storage.enable",
		},
	} {
		what := fmt.Sprintf("%q with %q", c.change, c.has)
		static := map[string]string{config.RemoteURLKey: "file:///bucket"}
		checkErr(t, what+", unprotected", lastError(t, protectingMachine(t, feature.Level11, static, c.has), onTopic(c.change)), "")

		err := lastError(t, protectingMachine(t, feature.Level11, static, c.has+" "+protect), onTopic(c.change))
		if c.rejected == "" {
			checkErr(t, what, err, "")
		} else {
			wantProtected(t, what, err, c.rejected)
		}
	}
}

func TestLiftingIsARequestOfItsOwn(t *testing.T) {
	m := protectingMachine(t, feature.Level11, nil, protect)
	wantProtected(t, "with another setting", lastError(t, m, onTopic(lift+" segment.ms=1000")))

	omitted := m.do(t, AlterConfigs{Resources: []AlterResource{onTopic("")}, Replace: true})
	wantProtected(t, "by omission", omitted.(AlterConfigsResult).Resources[0].Err, "add "+protect)
	wantProtected(t, "by deletion, with another setting", lastError(t, m, onTopic(config.ProtectionKey+" segment.ms=1000")), "add "+protect)
	wantProtected(t, "by deletion", lastError(t, m, onTopic(config.ProtectionKey)), "add "+protect)
	checkErr(t, "by false", lastError(t, m, onTopic(lift)), "")
	checkErr(t, "deletion of false", lastError(t, m, onTopic(config.ProtectionKey)), "")

	checkErr(t, "on one broker", lastError(t, m, onBroker("1", protect)), "INVALID_REQUEST")
	checkErr(t, "default", lastError(t, m, onBroker("", protect)), "")
	wantProtected(t, "default with another setting", lastError(t, m, onBroker("", lift+" max.connections=9")))
	wantProtected(t, "default by deletion", lastError(t, m, onBroker("", config.ProtectionKey+" max.connections=9")), "add "+protect)
	wantProtected(t, "default by deletion alone", lastError(t, m, onBroker("", config.ProtectionKey)), "add "+protect)
	checkErr(t, "the topic's own", lastError(t, m, onTopic(protect)), "")
	checkErr(t, "deletion under a protecting default", lastError(t, m, onTopic(config.ProtectionKey)), "")
	wantProtected(t, "used at once", lastError(t, m, onBroker("", lift), onTopic("retention.ms=1")))
	checkErr(t, "used later", lastError(t, m, onTopic("retention.ms=1")), "")
}

// registerFile registers a broker again, with the topic defaults in its file.
func registerFile(t tb, m *machine, id kafkaproto.NodeID, file map[string]string) {
	static, _, err := config.NewStatic(config.Layer{Name: "file", Values: file})
	if err != nil {
		t.Fatalf("%v", err)
	}

	m.do(t, RegisterBroker{
		ID: id, Directory: m.image.Node(id).Directory, Features: featureRanges(feature.Newest()),
		Defaults: &Defaults{Values: static.TopicDefaults()},
	})
}

func TestDefaultInTheFileOfAnotherNodeProtects(t *testing.T) {
	m := protectingMachine(t, feature.Level12, nil, "")
	registerFile(t, m, 2, map[string]string{config.ProtectionKey: "TRUE"})
	wantProtected(t, "deletion", deletionError(t, m, TopicRef{Name: "t"}))
	wantProtected(t, "retention", lastError(t, m, onTopic("retention.ms=7")))
	wantProtected(t, "default retention", lastError(t, m, onBroker("", "log.retention.ms=7")))
	wantProtected(t, "lift with another setting", lastError(t, m, onBroker("", lift+" max.connections=9")))

	checkErr(t, "lift", lastError(t, m, onBroker("", lift)), "")
	checkErr(t, "lifted", lastError(t, m, onTopic("retention.ms=7")), "")

	checkErr(t, "back to the files", lastError(t, m, onBroker("", config.ProtectionKey)), "")
	registerFile(t, m, 2, nil)
	checkErr(t, "removed from the file", deletionError(t, m, TopicRef{Name: "t"}), "")
}

// The controller's own retention of seven days applies to no replica.
func TestProtectionComparesWithTheBrokersRetention(t *testing.T) {
	const twoDays, twoWeeks = "retention.ms=172800000", "retention.ms=1209600000"
	m := protectingMachine(t, feature.Level12, nil, protect)
	registerFile(t, m, 1, map[string]string{"log.retention.hours": "24"})
	registerFile(t, m, 2, map[string]string{"log.retention.hours": "-1"})
	wantProtected(t, "less than one broker keeps", lastError(t, m, onTopic(twoWeeks)), "retention.ms")

	registerFile(t, m, 2, map[string]string{"log.retention.hours": "24"})
	checkErr(t, "more than the brokers keep", lastError(t, m, onTopic(twoDays)), "")
	wantProtected(t, "back to the brokers' default", lastError(t, m, onTopic("retention.ms")), "retention.ms")
}

func TestDeadLettersFollowTheProtectionOfTheirQueue(t *testing.T) {
	const queue = "retention.policy=acked retention.acked.groups=t "
	for _, c := range []struct{ queue, letters, change, protector string }{
		{queue: queue},
		{queue: queue + protect, protector: "t"},
		{queue: queue, change: protect, protector: "t"},
		{queue: queue + protect, change: lift},
		{queue: queue + protect, letters: lift},
		{queue: queue + protect, letters: protect, change: lift, protector: "dlq.t"},
		{queue: protect},
	} {
		what := fmt.Sprintf("%+v", c)
		m := protectingMachine(t, feature.Level11, nil, c.queue)
		createWith(t, m, "dlq.t", "errors.deadletterqueue.group.enable=true "+c.letters)
		createWith(t, m, "dlq.other", "errors.deadletterqueue.group.enable=true")
		group := AlterResource{Type: ResourceGroup, Name: "t", Ops: opsOf(config.DeadLetterTopicKey + "=dlq.t")}
		checkErr(t, what+", group", lastError(t, m, group), "")
		checkErr(t, what+", change", lastError(t, m, onTopic(c.change)), "")
		checkErr(t, what+", another topic", deletionError(t, m, TopicRef{Name: "dlq.other"}), "")

		err := deletionError(t, m, TopicRef{Name: "dlq.t"})
		if c.protector == "" {
			checkErr(t, what, err, "")
		} else {
			wantProtected(t, what, err, "topic alter "+c.protector+" ")
		}
	}
}

// probe is a record in a log, as far as retention can tell.
type probe struct {
	age        time.Duration
	bytesAfter int64
	superseded bool
}

func (p probe) deletedUnder(s *config.Topic) bool {
	old := s.RetentionAge >= 0 && p.age > s.RetentionAge
	beyond := s.RetentionBytes >= 0 && p.bytesAfter > s.RetentionBytes
	return (s.Delete && (old || beyond)) || (s.Compact && p.superseded && p.age > s.MinCompactionLag)
}

// keptProbes returns the probes that a broker keeps in the topic t.
func keptProbes(m *machine, broker string, file *config.Static) []probe {
	layers := config.NewLayers(file, m.image.BrokerConfig(""), m.image.BrokerConfig(broker))
	settings := layers.Topic(m.image.Topic("t").Config)

	var kept []probe
	for _, n := range []int64{5, 15, 25, 1 << 40} {
		for _, p := range []probe{
			{age: time.Duration(n) * time.Millisecond}, {bytesAfter: n}, {age: time.Duration(n) * time.Millisecond, superseded: true},
		} {
			if !p.deletedUnder(settings) {
				kept = append(kept, p)
			}
		}
	}
	return kept
}

// No sequence of requests, on the topic or on defaults, makes any broker delete a record that it would have kept.
func TestNoSettingsDeleteMoreOfAProtectedTopic(t *testing.T) {
	words := []string{"retention.ms", "retention.bytes", "cleanup.policy", "min.compaction.lag.ms"}
	drawChange := func(t *rapid.T, target string) AlterResource {
		name := rapid.SampledFrom(words).Draw(t, "name")
		values := []string{"", "=10", "=20", "=-1"}
		if name == "cleanup.policy" {
			values = []string{"", "=delete", "=compact", "=compact,delete"}
		}

		value := rapid.SampledFrom(values).Draw(t, "value")
		if target == "t" {
			return onTopic(name + value)
		}
		key, _ := config.TopicKey(name)
		return onBroker(target, key.Aliases[0].Name+value)
	}

	rapid.Check(t, func(t *rapid.T) {
		m := protectingMachine(t, feature.Level12, nil, "")
		files := map[string]*config.Static{"1": m.env.Static, "2": m.env.Static}
		for id := range kafkaproto.NodeID(2) {
			op := drawChange(t, "").Ops[0]
			if op.Value == nil || (*op.Value == "-1" && op.Name == "log.cleaner.min.compaction.lag.ms") { // The latter is invalid.
				continue
			}

			file := map[string]string{op.Name: *op.Value}
			registerFile(t, m, id+1, file)
			files[nodeName(id+1)] = m.image.Node(id + 1).Defaults.Static()
		}

		request := func() {
			var resources []AlterResource
			for _, target := range rapid.Permutation([]string{"t", "", "2"}).Draw(t, "targets") {
				resources = append(resources, drawChange(t, target))
			}
			m.do(t, AlterConfigs{Resources: resources})
		}

		request()
		request()
		if err := lastError(t, m, onTopic(protect)); err != nil {
			t.Fatalf("%v", err)
		}

		for range 8 {
			before := map[string][]probe{"1": keptProbes(m, "1", files["1"]), "2": keptProbes(m, "2", files["2"])}
			request()
			for broker, probes := range before {
				kept := keptProbes(m, broker, files[broker])
				if i := slices.IndexFunc(probes, func(p probe) bool { return !slices.Contains(kept, p) }); i >= 0 {
					t.Fatalf("broker %s now deletes %+v", broker, probes[i])
				}
			}
		}
	})
}
