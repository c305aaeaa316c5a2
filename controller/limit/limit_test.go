package limit

import (
	"strings"
	"testing"

	"github.com/sluicelog/sluice/controller/config"
	"github.com/sluicelog/sluice/kafkaproto"
)

func pairs(words string) map[string]string {
	values := make(map[string]string)
	for word := range strings.FieldsSeq(words) {
		key, value, _ := strings.Cut(word, "=")
		values[key] = value
	}
	return values
}

// checker takes prefixes and their values in turn.
func checker(t *testing.T, limits ...string) *Checker {
	t.Helper()
	static, _, err := config.NewStatic()
	if err != nil {
		t.Fatal(err)
	}

	c := &Checker{Defaults: config.NewLayers(static, nil, nil), Partitions: func(string) int { return 0 }}
	for i := 0; i < len(limits); i += 2 {
		c.Limits = c.Limits.With(limits[i], pairs(limits[i+1]))
	}
	return c
}

func TestCanonical(t *testing.T) {
	for input, want := range map[string]string{
		"max_partitions= 010":                     "10",
		"max_partitions=0":                        "0",
		"max_partitions=-1":                       "",
		"min_replicas=0":                          "",
		"retention.ms= 1 .. 05":                   "1..5",
		"retention.ms=5..-1":                      "5..-1",
		"retention.ms=-1..5":                      "",
		"retention.ms=..":                         Any,
		"retention.ms=1..2..3":                    "",
		"retention.ms=":                           "",
		"min.cleanable.dirty.ratio=0.10..0.9":     "0.1..0.9",
		"compression.type=zstd, lz4,zstd":         "lz4,zstd",
		"compression.type=lz4..zstd":              "",
		"compression.type=zip":                    "",
		"cleanup.policy=delete,compact":           "compact,delete",
		"sluice.deletion.protection=TRUE":         "true",
		"partitions=5":                            "",
		"view.source=a":                           "",
		"index.keys=" + strings.Repeat("a", 2000): "",
	} {
		key, value, _ := strings.Cut(input, "=")
		if got, err := Canonical(key, value); got != want || (err == nil) != (want != "") {
			t.Errorf("%.60s: got %q and %v, want %q", input, got, err, want)
		}
	}
}

func FuzzCanonical(f *testing.F) {
	f.Add("retention.ms", "1..5")
	f.Add("cleanup.policy", "compact,delete")
	f.Fuzz(func(t *testing.T, key, text string) {
		canonical, err := Canonical(key, text)
		if err != nil {
			return
		}
		if again, err := Canonical(key, canonical); err != nil || again != canonical {
			t.Errorf("%s=%q is stored as %q, which gives %q and %v", key, text, canonical, again, err)
		}
	})
}

func TestSettingsOfANewTopic(t *testing.T) {
	const acked = "retention.policy=acked retention.acked.groups=g"
	const tiered = "remote.storage.enable=true"
	for _, c := range []struct {
		limit, has string
		admitted   bool
	}{
		{"retention.ms=..1000", "retention.ms=1000", true},
		{"retention.ms=..1000", "retention.ms=1001", false},
		{"retention.ms=..1000", "", false},
		{"retention.ms=..604800000", "", true},
		{"retention.ms=..1000", "retention.ms=-1", false},
		{"retention.ms=1000..", "retention.ms=-1", true},
		{"retention.ms=1000..", "retention.ms=999", false},
		{"retention.bytes=..1000", "", false},
		{"retention.ms=..1000", "retention.ms=-1 cleanup.policy=compact", true},
		{"retention.ms=..1000", "retention.ms=-1 cleanup.policy=compact,delete", false},
		{"retention.ms=..1000", "retention.ms=5 cleanup.policy=", false},
		{"retention.ms=..604800000", acked, false},
		{"retention.ms=..1000", acked + " retention.ms=5", true},
		{"local.retention.ms=..1000", tiered + " local.retention.ms=5 retention.ms=-1", true},
		{"local.retention.ms=..1000", tiered + " retention.ms=-1", false},
		{"local.retention.ms=..1000", tiered + " retention.ms=5", true},
		{"local.retention.ms=..1000", "local.retention.ms=5 retention.ms=-1", false},
		{"compression.gzip.level=..5", "", true},
		{"sluice.durability=strict", "", true},
		{"sluice.durability=strict", "sluice.durability=relaxed", false},
		{"cleanup.policy=compact,delete", "cleanup.policy=delete,compact", true},
		{"cleanup.policy=delete", "cleanup.policy=delete,compact", false},
		{"cleanup.policy=delete", "cleanup.policy=", false},
		{"sluice.leader.racks=a,b", "", true},
		{"retention.ms=..1000", "retention.ms=5 sluice.cleanup.suspended=true", false},
		{"max.message.bytes=100..200", "max.message.bytes=1", true},
		{"max.message.bytes=100..200", "max.message.bytes=2", false},
		{"sluice.durability=any", "sluice.durability=relaxed", true},
		{"min_replicas=3", "", true},
		{"min_replicas=4", "", false},
	} {
		err := checker(t, "a", c.limit).Admit(nil, Topic{Name: "a1", Partitions: 1, Replicas: 3, Config: pairs(c.has)})
		if (err == nil) != c.admitted {
			t.Errorf("%+v: got %v", c, err)
		}
	}
}

func TestATopicMayMoveTowardsItsLimit(t *testing.T) {
	for _, c := range []struct {
		from, to string
		admitted bool
	}{
		{"retention.ms=-1", "retention.ms=-1 segment.ms=5", true},
		{"retention.ms=-1", "retention.ms=900", true},
		{"retention.ms=900", "retention.ms=800", true},
		{"retention.ms=800", "retention.ms=900", false},
		{"retention.ms=900", "retention.ms=-1", false},
		{"retention.ms=900", "retention.ms=5", false},
		{"retention.ms=5", "retention.ms=6", true},
		{"retention.ms=6", "retention.ms=5", false},
		{"retention.ms=5", "retention.ms=900", false},
		{"retention.ms=50", "", false},
		{"retention.ms=900 sluice.cleanup.suspended=true", "retention.ms=900", true},
		{"retention.ms=-1 cleanup.policy=compact", "retention.ms=-1", false},
		{"compression.type=gzip", "compression.type=gzip segment.ms=5", true},
		{"compression.type=gzip", "compression.type=lz4", false},
		{"compression.type=gzip", "compression.type=zstd", true},
	} {
		old := Topic{Name: "a", Config: pairs(c.from)}
		err := checker(t, "", "retention.ms=10..100 compression.type=producer,zstd").Admit(&old, Topic{Name: "a", Config: pairs(c.to)})
		if (err == nil) != c.admitted {
			t.Errorf("%+v: got %v", c, err)
		}
	}
}

func TestEveryTotalAppliesAndTheLongestPrefixDecidesASetting(t *testing.T) {
	c := checker(t, "", "max_partitions=10 retention.ms=..5", "a.", "max_partitions=6 sluice.durability=strict", "a.b", "retention.ms=any")
	for _, step := range []struct {
		topic      string
		partitions int
		has, want  string
	}{
		{"a.b1", 4, "retention.ms=-1", ""},
		{"a.c", 1, "retention.ms=-1", `topic a.c has retention.ms=-1 (endless), and the limit of prefix "" allows at most 5.`},
		{"a.c", 1, "", `topic a.c has retention.ms=604800000, and the limit of prefix "" allows at most 5. The topic has no value of its own for that setting.`},
		{"a.b2", 1, "sluice.durability=relaxed", `topic a.b2 has sluice.durability=relaxed, and the limit of prefix "a." allows only strict.`},
		{"a.b2", 3, "", `topic a.b2 would add 3 partition(s), and the limit of prefix "a." is max_partitions=6, with 2 left.`},
		{"z", 5, "retention.ms=5", ""},
		{"a.b2", 2, "", `topic a.b2 would add 2 partition(s), and the limit of prefix "" is max_partitions=10, with 1 left.`},
		{"a.b2", 1, "", ""},
	} {
		got := ""
		if err := c.Admit(nil, Topic{Name: step.topic, Partitions: step.partitions, Config: pairs(step.has)}); err != nil {
			got = strings.TrimPrefix(*kafkaproto.Message(err), "A limit rejects this: ")
		}
		if got != step.want {
			t.Errorf("%+v: got %s", step, got)
		}
	}
	if c.Total("") != 10 || c.Total("a.") != 5 || c.Excesses() != nil {
		t.Errorf("the totals are %d and %d, and the excesses %v", c.Total(""), c.Total("a."), c.Excesses())
	}
}
