package operations

import (
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/sluicelog/sluice/compat/rigs/bubble"
	"github.com/sluicelog/sluice/compat/rigs/site"
)

func (s *rig) awaitLogLine(pattern string) {
	s.T.Helper()
	s.Poll("a log line with "+pattern, func() bool { return s.logLines(pattern) > 0 })
}

func TestOverriddenSettingIsReported(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		s := emptySite(t, 3)
		s.Sluice("config set broker log.retention.ms=3000")
		s.Stop(2)
		s.Brokers[1].Override("log.retention.hours=720")
		s.Start(2)

		const reason = `log.retention.hours=720 is overridden by log.retention.ms=3000 from the dynamic cluster default`
		s.awaitLogLine(reason)
		s.Await(`log.retention.hours: overridden by log.retention.ms\n`, "config get broker 2")
		listed := s.Expect(0, reason, "cluster clients setting_ignored -o json")

		s.Sluice(regexp.MustCompile(`run: sluice ([^"]+)`).FindStringSubmatch(listed)[1])
		s.Await(`log.retention.hours +720 +static\n$`, "config get broker 2 log.retention.hours")

		s.Sluice("config set broker 3 log.retention.bytes=5000")
		s.Await(`5000 +broker`, "config get broker 3")
		s.Expect(0, `broker 3 keeps its own value of log.retention.bytes`, "config set broker log.retention.bytes=9000")
		s.Await(`log.retention.bytes: overrides 9000 \(cluster\)`, "config get broker 3")
		s.awaitLogLine(`log.retention.bytes=9000 is overridden by log.retention.bytes=5000 .*broker 3 --unset`)

		s.Sluice("config set broker 1 log.roll.ms=60000")
		s.Await(`overridden by log.roll.ms on brokers \[1\]`, "config get broker log.roll.hours")
		if n := s.logLines(`"setting ignored"`); n != 2 {
			t.Errorf("%d log lines for two overridden settings", n)
		}
	})
}

func TestUnknownBrokerKeyIsReported(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		const key, meant = "listener.name.ssl.keystore.location", `did you mean listener.name.ssl.ssl.keystore.location\?`
		s := emptySite(t, 1)
		s.Expect(0, meant, "config set broker 1 "+key+"=a")
		tool := s.Exec("", "kafka-configs", "--bootstrap-server", s.Servers(), "--broker", "1", "--alter", "--add-config", key+"=b")
		if tool.Err() != nil || !regexp.MustCompile(meant).MatchString(tool.Stderr) {
			t.Errorf("kafka-configs: %+v", tool)
		}

		_, err := kadm.NewClient(s.Connect()).AlterBrokerConfigs(t.Context(), []kadm.AlterConfig{{Name: "my.plugin", Value: new("hunter2")}})
		s.Must(err)
		listed := s.Expect(0, `(?s)my\.plugin`, "cluster clients setting_ignored")
		if strings.Contains(listed+s.Brokers[0].Output(), "hunter2") || s.logLines(meant) == 0 {
			t.Errorf("the value is shown, or the key is not logged: %s", listed)
		}

		s.Stop(1)
		s.Start(1)
		s.awaitLogLine(`unknown key my.plugin; to remove it, run: sluice config set broker --unset my.plugin`)
	})
}

func TestDeletionLogsItsSetting(t *testing.T) {
	const tiered = "topic create t -c remote.storage.enable=true "
	for name, c := range map[string]struct {
		brokers            int
		create, then, want string
	}{
		"time":            {brokers: 1, create: "topic create t", then: "config set broker log.retention.ms=3000", want: "log.retention.ms=3000 (cluster)"},
		"size":            {brokers: 1, create: "topic create t -c retention.bytes=10 -c segment.ms=1000", want: "retention.bytes=10 (topic)"},
		"replicated":      {brokers: 3, create: "topic create t -r 3", want: "log.retention.minutes=2 (static)"},
		"local retention": {brokers: 1, create: tiered + "-c retention.ms=1d -c local.retention.ms=1", want: "local.retention.ms=1 (topic)"},
		"bucket":          {brokers: 1, create: tiered + "-c local.retention.ms=1", want: "log.retention.minutes=2 (static)"},
		"acked":           {brokers: 1, create: "queue create t --keep-finished 0s", then: "consume t --share -g t -n 5", want: "retention.policy=acked (topic)"},
		"end of tiering": {
			brokers: 1, create: tiered, want: "remote.storage.enable=false",
			then: "topic alter t -c remote.storage.enable=false -c remote.log.delete.on.disable=true",
		},
	} {
		t.Run(name, func(t *testing.T) {
			bubble.Test(t, func(t *testing.T) {
				s := emptySite(t, c.brokers, append(site.NewStore(t).Settings(), "log.retention.minutes=2", "log.retention.check.interval.ms=1000")...)
				s.Sluice(c.create + " -p 1")
				s.Produce("t", 0, 5)
				time.Sleep(5 * time.Second)
				s.Produce("t", 5, 10)
				if c.then != "" {
					s.Sluice(c.then)
				} else if strings.Contains(c.want, "minutes") {
					time.Sleep(2 * time.Minute)
				}
				s.awaitLogLine(`"msg":"delet.*t-0.*"setting":"` + regexp.QuoteMeta(c.want))
			})
		})
	}
}
