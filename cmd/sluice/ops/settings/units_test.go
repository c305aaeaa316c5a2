package settings

import (
	"strconv"
	"testing"

	"github.com/sluicelog/sluice/controller/config"
)

func TestWithoutUnit(t *testing.T) {
	const rejected = "rejected"
	for name, cases := range map[string]map[string]string{
		"retention.ms": {
			"7d": "604800000", " 1.5d ": "129600000", "1d12h": "129600000", "30m": "1800000", "500ms": "500", "0s": "0",
			"-1": "-1", "": "", "soon": "soon",
			"-1ms": rejected, "-0s": rejected, "-7d": rejected, "1d-1h": rejected, "1w": rejected, "1M": rejected, "7 d": "604800000", "1us": rejected,
			"1.2.3d": rejected, "10GiB": rejected, "106752d": "9223372800000", "99999999999999999999d": rejected,
		},
		"retention.bytes": {
			"10GiB": "10737418240", "10GB": "10000000000", "1.5KiB": "1536", "2TiB": "2199023255552", "1kB": "1000", "1KB": "1000",
			"10G": rejected, "10gb": "10000000000", "10Gb": rejected, "1MB/s": rejected, "-0.001kB": rejected, "7d": rejected, "8388608TiB": rejected, "1e400MB": rejected,
		},
		"segment.bytes":             {"1GiB": "1073741824", "2GiB": rejected},
		"min.insync.replicas":       {"2d": "2d"},
		"min.cleanable.dirty.ratio": {"0.5d": "0.5d"},
		"unknown.ms":                {"7d": "7d"},
	} {
		for value, want := range cases {
			got, err := Topic("t").WithoutUnit(name, value)
			if err != nil {
				got = rejected
			}
			if got != want {
				t.Errorf("%s=%s is %q (%v), want %q", name, value, got, err, want)
			}
		}
	}
}

func TestValidValuesAreUnchanged(t *testing.T) {
	for r, keys := range map[Resource][]config.Key{Topic("t"): config.TopicKeys(), Group("g"): config.GroupKeys(), Broker(1): config.BrokerKeys()} {
		for _, key := range keys {
			for _, value := range []string{key.Default, "-1", "0", "+60000", " 060000 ", "9223372036854775807", "7d", "1f", "10GiB", "0x1B"} {
				if _, err := key.Parse(value); err != nil {
					continue
				}
				if got, err := r.WithoutUnit(key.Name, value); got != value || err != nil {
					t.Errorf("%s=%s of %s becomes %q (%v)", key.Name, value, r, got, err)
				}
			}
		}
	}
}

func TestEverySettingReadsBackItsUnit(t *testing.T) {
	for r, keys := range map[Resource][]config.Key{Topic("t"): config.TopicKeys(), Group("g"): config.GroupKeys(), Broker(1): config.BrokerKeys()} {
		for _, key := range keys {
			for _, value := range []string{"1000", "129600000", "1073741824"} {
				shown := WithUnit(key.Name, value)
				if shown == "" {
					continue
				}
				if got, err := r.WithoutUnit(key.Name, shown); got != value {
					t.Errorf("%s=%s is shown as %s, which is read as %q (%v)", key.Name, value, shown, got, err)
				}
			}
		}
	}
}

func TestWithUnit(t *testing.T) {
	for setting, want := range map[[2]string]string{
		{"retention.ms", "129600000"}: "1d12h", {"retention.bytes", "10737418240"}: "10GiB", {"offsets.retention.minutes", "10080"}: "7d",
		{"leader.replication.throttled.rate", "50000000"}: "50MB/s", {"retention.ms", "-1"}: "", {"max.message.bytes", "1048588"}: "",
		{"flush.ms", "9223372036854775807"}: "", {"group.max.size", "1000"}: "",
	} {
		if got := WithUnit(setting[0], setting[1]); got != want {
			t.Errorf("%s is shown as %q, want %q", setting, got, want)
		}
	}
}

func FuzzWithoutUnit(f *testing.F) {
	f.Add("1d12h")
	f.Add("1.5GiB")
	f.Fuzz(func(t *testing.T, value string) {
		for _, name := range []string{"retention.ms", "retention.bytes"} {
			got, err := Topic("t").WithoutUnit(name, value)
			if _, malformed := strconv.ParseUint(got, 10, 63); err == nil && got != value && malformed != nil {
				t.Errorf("%s=%q becomes %q", name, value, got)
			}
		}
	})
}

// A form must accept what it shows for a setting, and get the same number back.
func TestFormsRoundTrip(t *testing.T) {
	for name, values := range map[string][]string{
		"retention.ms":        {"-1", "0", "30", "604800000", "9223372036854775807"},
		"retention.bytes":     {"-1", "30", "1234567", "1073741824", "9223372036854775807"},
		"min.insync.replicas": {"2"},
	} {
		for _, value := range values {
			shown := Topic("t").ForForm(name, value)
			if got, err := Topic("t").RequireUnit(name, shown); got != value || err != nil {
				t.Errorf("%s=%s is shown as %s, which is read as %q, %v", name, value, shown, got, err)
			}
		}
	}
	if got, err := Topic("t").RequireUnit("retention.ms", " 30"); err == nil {
		t.Errorf("a retention without a unit is read as %s", got)
	}
}
