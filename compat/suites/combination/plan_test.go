package combination

import (
	"fmt"
	"hash/crc32"
	"maps"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/sluicelog/sluice/compat/rigs/queuecheck"
	"github.com/sluicelog/sluice/controller/config"
)

const (
	topicCount, partitionCount = 7, 2
	letterTopic                = "dlq.all"
	filter                     = "header('region')='eu'"
	unset                      = ""
)

// settings are the overrides of a topic or a group.
type settings map[string]string

// setting is one row of a table of draws. Its values are shuffled and dealt in turn to the topics or groups to which it
// applies, so one seed uses as many values as it can. A row sees the rows above it.
type setting struct {
	name    string
	values  []string
	applies func(settings) bool // nil means always
}

func compacts(s settings) bool { return strings.Contains(s["cleanup.policy"], "compact") }
func isQueue(s settings) bool  { return s["retention.policy"] == "acked" }
func expires(s settings) bool  { return s["cleanup.policy"] != "compact" && !isQueue(s) }

func is(name, value string) func(settings) bool {
	return func(s settings) bool { return s[name] == value }
}

var topicSettings = []setting{
	{"cleanup.policy", []string{"compact", "compact,delete", "delete", "delete", unset, unset, unset}, nil},
	{"retention.policy", []string{"acked", "acked", "limits", unset, unset}, func(s settings) bool { return !compacts(s) }},
	{"retention.acked.delay.ms", []string{"1000", unset, unset}, isQueue},
	{"retention.ms", []string{"6000", "-1", unset, unset}, expires},
	{"retention.bytes", []string{"20000", unset, unset}, func(s settings) bool { return expires(s) && s["retention.ms"] != "6000" }},
	{"delete.retention.ms", []string{"4000", unset}, compacts},
	{"min.compaction.lag.ms", []string{"2000", unset}, compacts},
	{"max.compaction.lag.ms", []string{"3000", unset}, compacts},
	{"min.cleanable.dirty.ratio", []string{"0.01", "0.2"}, compacts},
	{"segment.ms", []string{"2000", "4000"}, nil},
	{"segment.jitter.ms", []string{"500", unset}, nil},
	{"segment.bytes", []string{"1048576", unset}, nil},
	{"segment.index.bytes", []string{"128", unset}, nil},
	{"index.interval.bytes", []string{"0", "500", unset}, nil},
	{"index.keys", []string{"key", "key,header:region", unset}, nil},
	{"file.delete.delay.ms", []string{"0", "1000", unset}, nil},
	{"compression.type", []string{"uncompressed", "gzip", "snappy", "lz4", "zstd", "producer", unset}, nil},
	{"compression.gzip.level", []string{"1", "9"}, is("compression.type", "gzip")},
	{"compression.lz4.level", []string{"1", "17"}, is("compression.type", "lz4")},
	{"compression.zstd.level", []string{"-5", "6"}, is("compression.type", "zstd")},
	{"sluice.compression.validate", []string{"false", unset}, nil},
	{"message.timestamp.type", []string{"LogAppendTime", "CreateTime", unset}, nil},
	{"message.timestamp.before.max.ms", []string{"3600000", unset}, nil},
	{"message.timestamp.after.max.ms", []string{"60000", unset}, nil},
	{"max.message.bytes", []string{"4096", unset}, nil},
	{"max.decompressed.message.bytes", []string{"4096", unset}, nil},
	{"min.insync.replicas", []string{"2", "1", unset}, nil},
	{"sluice.two.replica.failover", []string{"true", "false", unset}, nil},
	{config.LeaderRacksKey, []string{"zone-1,zone-2", "zone-1,zone-2", unset, unset, unset}, nil},
	{config.ReplicationPathKey, []string{"bucket", "bucket", "bucket", "direct", unset, unset, unset}, nil},
	{config.ProtectionKey, []string{"true", unset, unset}, nil},
	{"sluice.durability", []string{"relaxed", "strict", unset}, nil},
	{"flush.messages", []string{"1", "10", unset}, is("sluice.durability", "relaxed")},
	{"flush.ms", []string{"200", unset}, is("sluice.durability", "relaxed")},
	{"order.strict", []string{"true", unset}, nil},
	{validation, []string{"true", "true", unset}, nil},
	{"confluent.value.subject.name.strategy", []string{strategies + "RecordNameStrategy", strategies + "TopicRecordNameStrategy", unset}, validates},
	{"schema.validation.payload", []string{"true", unset}, validates},
	{"index.keys", []string{"key,field:$.region", unset}, validates},
	{config.RemoteEnableKey, []string{"true", "true", unset}, compacts},
	{config.RemoteEnableKey, []string{"true", "true", unset}, isQueue},
	{config.RemoteEnableKey, []string{"true", "true", unset}, func(s settings) bool { return !compacts(s) && !isQueue(s) }},
	{"local.retention.ms", []string{"1", "1500"}, evicts},
	{"local.retention.bytes", []string{"1000", unset, unset}, evicts},
	{"remote.log.delete.on.disable", []string{"true", unset}, nil},
}

var groupSettings = []setting{
	{"share.auto.offset.reset", []string{"earliest", unset}, nil},
	{"share.isolation.level", []string{"read_committed", "read_committed", "read_uncommitted", unset}, nil},
	{"share.filter", []string{filter, unset, unset}, nil},
	{"share.order", []string{"key", "key", "none", unset}, nil},
	{"share.delay.header", []string{queuecheck.DelayHeader, queuecheck.DelayHeader, queuecheck.DelayHeader, unset}, nil},
	{"share.delay.malformed", []string{"dead-letter", "deliver", unset}, is("share.delay.header", queuecheck.DelayHeader)},
	{"share.delivery.count.limit", []string{"2", "3", "5"}, nil},
	{"share.release.backoff.ms", []string{"50", unset}, nil},
	{"share.release.backoff.max.ms", []string{"100", unset}, is("share.release.backoff.ms", "50")},
	{"share.record.lock.duration.ms", []string{"2000", "4000"}, nil},
	{"share.partition.max.record.locks", []string{"100", unset}, nil},
	{"share.member.max.record.locks", []string{"20", unset}, nil},
	{"share.assignment", []string{"all", unset}, nil},
	{"share.renew.acknowledge.enable", []string{"false", unset}, nil},
	{"share.heartbeat.interval.ms", []string{"300", "500"}, nil},
	{"share.session.timeout.ms", []string{"3000", "4000"}, nil},
	{"share.assignment.interval.ms", []string{"0", "200"}, nil},
	{"errors.deadletterqueue.topic.name", []string{letterTopic}, nil},
	{"errors.deadletterqueue.copy.record.enable", []string{"true", "true", "true", "false"}, nil},
}

// exempt gives the reason why a setting, or each setting with a prefix that ends in a dot, is not drawn.
// Settings without effect need no entry.
var exempt = map[string]string{
	"confluent.key.schema.validation":     "runs the same code as the setting for values, which is drawn",
	"confluent.key.subject.name.strategy": "runs the same code as the setting for values, which is drawn",
	"consumer.":                           "times the membership of a consumer group, and decides nothing about records; see compat/suites/queues",
	"mirror.source.topic.ids":             "a promotion sets it, and every run ends with one",
	"remote.log.copy.disable":             "an action sets it, and every run has that action",
	"sluice.cleanup.suspended":            "an action sets it, and every run has that action",
	"streams.":                            "assigns the tasks of a Kafka Streams application, which needs a JVM; see compat/suites/clients",
}

// stream returns the random numbers of one purpose, so that a new setting changes none of a seed's other draws.
func stream(seed uint64, purpose string) *rand.Rand {
	return rand.New(rand.NewPCG(seed, uint64(crc32.ChecksumIEEE([]byte(purpose)))))
}

// deal draws the settings of n topics or groups.
func deal(seed uint64, table []setting, n int) []settings {
	all := make([]settings, n)
	for i := range all {
		all[i] = settings{}
	}
	for _, row := range table {
		deck, dealt := shuffled(stream(seed, row.name), row.values), 0
		for _, s := range all {
			if row.applies != nil && !row.applies(s) {
				continue
			}
			if value := deck[dealt%len(deck)]; value != unset {
				s[row.name] = value
			}
			dealt++
		}
	}
	return all
}

func shuffled[T any](rng *rand.Rand, values []T) []T {
	values = slices.Clone(values)
	rng.Shuffle(len(values), func(i, j int) { values[i], values[j] = values[j], values[i] })
	return values
}

// words returns each setting as key=value after a prefix.
func (s settings) words(prefix string) (line string) {
	for _, name := range slices.Sorted(maps.Keys(s)) {
		line += " " + prefix + name + "=" + s[name]
	}
	return line
}

// number returns a setting, or 0 if it is unset or negative.
func (s settings) number(name string) int64 {
	n, _ := strconv.ParseInt(s[name], 10, 64)
	return max(n, 0)
}

func (s settings) millis(name string) time.Duration {
	return time.Duration(s.number(name)) * time.Millisecond
}

// topic is a topic that a producer writes to.
type topic struct {
	name          string
	settings      settings
	replicas      int
	transactional bool
	view          settings // nil without a view
}

func (t topic) viewName() string { return t.name + ".eu" }

func (t topic) rules() rules {
	s := t.settings
	r := rules{
		retention: s.millis("retention.ms"), retentionBytes: s.number("retention.bytes"), acked: isQueue(s),
		compact: compacts(s), compactionLag: s.millis("min.compaction.lag.ms"), tombstoneLife: s.millis("delete.retention.ms"),
	}
	if r.tombstoneLife == 0 {
		r.tombstoneLife = 24 * time.Hour
	}
	return r
}

// group is a share group that its topic's acked retention lists.
type group struct {
	name, topic string
	settings    settings
}

func (g group) rules() groupRules {
	s := g.settings
	return groupRules{
		Group: queuecheck.Group{
			Name: g.name, DeliveryLimit: int(s.number("share.delivery.count.limit")),
			KeyOrder: s["share.order"] == "key", Delays: s["share.delay.header"] != unset,
		},
		topic: g.topic, filtered: s["share.filter"] != unset, readsAborted: s["share.isolation.level"] == "read_uncommitted",
		copies: s["errors.deadletterqueue.copy.record.enable"] == "true", rejectMalformed: s["share.delay.malformed"] != "deliver" && s["share.delay.header"] != unset,
	}
}

// plan is the configuration that a seed draws.
type plan struct {
	topics  []topic
	groups  []group
	letters settings
}

func (p plan) settingsOf(at partition) settings {
	return p.topics[slices.IndexFunc(p.topics, func(t topic) bool { return t.name == at.topic })].settings
}

// withExpiry gives retention.ms to a topic that is not compacted, unless one has it. On a compacted topic it may never
// remove a record: as in Kafka, each pass merges the oldest segment with newer ones, and the newest timestamp counts.
func withExpiry(all []settings) []settings {
	plain := slices.DeleteFunc(slices.Clone(all), func(s settings) bool { return compacts(s) || isQueue(s) })
	if !slices.ContainsFunc(plain, is("retention.ms", "6000")) {
		plain[slices.IndexFunc(plain, is("retention.bytes", unset))]["retention.ms"] = "6000"
	}
	return all
}

func drawPlan(seed uint64) plan {
	rng := stream(seed, "topics")
	p := plan{letters: settings{"errors.deadletterqueue.group.enable": "true"}}
	// A queue has several replicas, because a group cannot continue on a log that recovery has rewound without a seek.
	replicas := map[bool][]int{false: shuffled(rng, []int{1, 2, 3, 3, 3}), true: shuffled(rng, []int{2, 3})}
	transactional := map[bool][]bool{false: shuffled(rng, []bool{true, true, false, false, false}), true: shuffled(rng, []bool{true, false})}
	views, groups := shuffled(rng, []bool{true, true, true, true, false, false, false}), deal(seed, groupSettings, 4)
	for i, s := range withExpiry(deal(seed, topicSettings, topicCount)) {
		queue := isQueue(s)
		t := topic{name: fmt.Sprint("t", i), settings: s, replicas: replicas[queue][0], transactional: transactional[queue][0]}
		replicas[queue], transactional[queue] = replicas[queue][1:], transactional[queue][1:]
		if views[i] {
			t.view = settings{"view.source": t.name, "view.filter": t.filter()}
		}
		if queue {
			s["retention.acked.groups"] = t.name + "-a," + t.name + "-b"
			for name := range strings.SplitSeq(s["retention.acked.groups"], ",") {
				g := group{name, t.name, groups[len(p.groups)]}
				if g.settings["share.filter"] != unset {
					g.settings["share.filter"] = t.filter()
				}
				p.groups = append(p.groups, g)
			}
		}
		p.topics = append(p.topics, t)
	}
	return p
}

func TestEverySettingIsDrawn(t *testing.T) {
	drawn := settings{}
	for seed := range uint64(50) {
		p := drawPlan(seed)
		maps.Copy(drawn, p.letters)
		for _, each := range p.topics {
			maps.Copy(drawn, each.settings)
			maps.Copy(drawn, each.view)
		}
		for _, g := range p.groups {
			maps.Copy(drawn, g.settings)
		}
	}
	unused := maps.Clone(exempt)
	for _, key := range slices.Concat(config.TopicKeys(), config.GroupKeys()) {
		entry := key.Name
		if exempt[entry] == "" {
			entry = key.Name[:strings.IndexByte(key.Name, '.')+1]
		}
		delete(unused, entry)
		switch isDrawn := drawn[key.Name] != unset; {
		case isDrawn && exempt[entry] != "":
			t.Errorf("%s is both drawn and exempt", key.Name)
		case !isDrawn && exempt[entry] == "" && !key.Inert:
			t.Errorf("%s is never drawn: add it to topicSettings or groupSettings, or to exempt with a reason", key.Name)
		}
	}
	for entry := range unused {
		t.Errorf("the exempt %s is not a setting", entry)
	}
}
