package operations

import (
	"errors"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/sluicelog/sluice/compat/rigs/bubble"
	"github.com/sluicelog/sluice/compat/rigs/site"
)

func TestSettingsTakeUnits(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		s := site.Start(t, 3)
		s.Sluice("topic create orders -c retention.ms=604800000 -c retention.bytes=10GiB")
		s.Sluice("queue create jobs --keep-finished 2d -c max.message.bytes=2MB")
		s.Sluice("queue alter jobs -c segment.ms=1h")
		s.Sluice("config set group jobs share.record.lock.duration.ms=45s")
		s.Sluice("config set broker log.retention.ms=1d12h")
		s.Await("10737418240", "config get topic orders retention.bytes")
		s.Await("172800000", "config get topic jobs retention.acked.delay.ms")
		s.Await("2065536", "config get topic dlq.jobs max.message.bytes")
		s.Await("129600000", "config get broker log.retention.ms")

		file := filepath.Join(t.TempDir(), "cluster.yaml")
		s.Must(os.WriteFile(file, []byte(`
topics: [{name: orders, config: {retention.ms: 7d, retention.bytes: 10240MiB}}]
queues: [{name: jobs, config: {segment.ms: 60m}, group_config: {share.record.lock.duration.ms: 45s}}]`), 0o600))
		s.Expect(0, "no changes", "apply -f "+file)
		s.Must(os.WriteFile(file, []byte("topics: [{name: orders, config: {retention.ms: 1w}}]"), 0o600))
		s.Expect(2, `line 1: invalid value "1w" for retention.ms`, "apply -f "+file)

		s.Produce("orders", 0, 10)
		time.Sleep(time.Minute)
		s.Expect(0, "would delete", "topic alter orders -c retention.ms=1s --dry-run")
		s.Expect(2, "write GB for powers of 1000, or GiB", "topic alter orders -c retention.bytes=10G")
		results, err := kadm.NewClient(s.Connect()).AlterTopicConfigs(t.Context(), []kadm.AlterConfig{{Name: "retention.ms", Value: new("7d")}}, "orders")
		if err != nil || !errors.Is(results[0].Err, kerr.InvalidConfig) {
			t.Errorf("Kafka's API takes a unit: %v, %v", results, err)
		}
	})
}

func TestQuotesInClientPropertiesAreNamed(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		s, file := site.Start(t, 1), filepath.Join(t.TempDir(), "client.properties")
		s.Must(os.WriteFile(file, []byte(`security.protocol="PLAINTEXT"`), 0o600))
		s.Expect(2, "the quotes are part of the value of security.protocol", "topic list --command-config "+file)
		s.Must(os.WriteFile(file, []byte("client.id=shop # ours"), 0o600))
		s.Expect(0, "the # and the text after it are part of the value of client.id", "topic list --command-config "+file)
	})
}
