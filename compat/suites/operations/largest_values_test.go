//go:build synctests

package operations

import (
	"fmt"
	"math"
	"regexp"
	"runtime"
	"sort"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/kversion"

	"github.com/sluicelog/sluice/compat/rigs/bubble"
	"github.com/sluicelog/sluice/compat/rigs/site"
	"github.com/sluicelog/sluice/controller/config"
)

var (
	durationOrSize = regexp.MustCompile(`\.(ms|seconds|minutes|hours|bytes|size)(\.|$)`)
	// postponesWork matches the broker settings whose largest value rightly stops clients, or the checks that delete.
	postponesWork = regexp.MustCompile(`check\.interval|cleaner\.backoff|disk\.reserve|` +
		`^group.*\.(min|initial|heartbeat|assignment)\.`)
	frequentChecks = []string{
		"offsets.retention.check.interval.ms=1000", "log.retention.check.interval.ms=1000", "log.cleaner.backoff.ms=1000",
	}
)

// largestValues returns key=value for each duration and size, with the largest value that the key accepts.
func largestValues(keys []config.Key) (settings []string) {
	for _, key := range keys {
		numeric := key.Type == config.Int || key.Type == config.Long
		if key.Inert || !numeric || !durationOrSize.MatchString(key.Name) {
			continue
		}

		largest := sort.Search(math.MaxInt64, func(n int) bool {
			_, err := key.Parse(strconv.Itoa(n + 1))
			return err != nil && !strings.Contains(err.Error(), "at least")
		})
		settings = append(settings, fmt.Sprint(key.Name, "=", largest))
	}
	return settings
}

// idleWork counts the allocations of an idle cluster. A loop without any pause stops the bubble's clock instead.
func idleWork() uint64 {
	var before, after runtime.MemStats
	time.Sleep(5 * time.Second)
	runtime.ReadMemStats(&before)
	time.Sleep(10 * time.Second)
	runtime.ReadMemStats(&after)
	return after.Mallocs - before.Mallocs
}

func staysIdle(t *testing.T, usual uint64) {
	t.Helper()
	work := idleWork()
	t.Logf("%d allocations while idle, and %d with default settings", work, usual)
	if work > 2*usual {
		t.Error("the idle cluster is busy")
	}
}

func TestLargestBrokerSettings(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		s := site.Start(t, 3, append(site.NewStore(t).Settings(), frequentChecks...)...)
		restartWith := func(postponing bool) {
			s.Stop()
			for _, setting := range largestValues(config.BrokerKeys()) {
				for _, b := range s.Brokers {
					if postponesWork.MatchString(setting) == postponing {
						b.Override(setting)
					}
				}
			}
			s.Start()
		}
		use := func(from, to int) {
			for _, topic := range []string{"plain", "tiered", "jobs"} {
				s.Produce(topic, from, to)
			}
			s.Sluice("produce compacted -k key", site.Numbers(from, to)...)
			next := fmt.Sprintf(`(?m)^%d$`, from/10)
			s.Expect(0, next, "consume plain -g readers -o start -n 1")
			s.Expect(0, next, "consume jobs --share -g jobs -n 1")
		}

		s.Sluice("topic create plain -p 1")
		s.Sluice("topic create tiered -p 1 -c remote.storage.enable=true")
		s.Sluice("topic create compacted -p 1 -c cleanup.policy=compact")
		s.Sluice("queue create jobs -p 1")
		use(0, 10)
		usual := idleWork()

		restartWith(false)
		use(10, 20)
		producer := s.Connect(kgo.TransactionalID("open"), kgo.TransactionTimeout((math.MaxInt32-1)*time.Millisecond))
		s.Must(producer.BeginTransaction())
		s.Must(producer.ProduceSync(t.Context(), &kgo.Record{Topic: "plain", Value: []byte("20")}).FirstErr())
		staysIdle(t, usual)
		s.Must(producer.EndTransaction(t.Context(), kgo.TryCommit))
		producer.Close()
		s.Holds("jobs", 0, 20)

		restartWith(true)
		staysIdle(t, usual)
		s.Holds("plain", 0, 21)
		s.Holds("tiered", 0, 20)
		s.Holds("compacted", 0, 20)
		s.Holds("jobs", 2, 20) // With the largest reserve the disk is full, so a queue keeps no finished jobs.
		s.Await(`plain +0 +2 `, "group describe readers")
	})
}

// TestLargestTopicAndGroupSettings gives each setting a topic or a group of its own, so that none hides another.
func TestLargestTopicAndGroupSettings(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		brokerSettings := append(site.NewStore(t).Settings(), frequentChecks...)
		for _, setting := range largestValues(config.BrokerKeys()) {
			if strings.HasPrefix(setting, "group.") && strings.Contains(setting, ".max.") {
				brokerSettings = append(brokerSettings, setting)
			}
		}
		s := site.Start(t, 1, brokerSettings...)
		s.Sluice("topic create jobs -p 1")
		s.Produce("jobs", 0, 3)

		topicSettings := largestValues(config.TopicKeys())
		for i, setting := range topicSettings {
			s.Sluice(fmt.Sprint("topic create t", i, " -p 1 ", prerequisites(setting)))
		}
		s.Sluice("consume jobs -g readers -o start -n 1")
		usual := idleWork()

		for i, setting := range topicSettings {
			s.Sluice(fmt.Sprint("topic alter t", i, " -c ", setting))
			for _, n := range site.Numbers(0, 3) {
				s.Sluice(fmt.Sprint("produce t", i, " -k ", n), n)
			}
			s.Sluice(fmt.Sprint("group seek readers --to end --topic t", i))
		}

		groupSettings := largestValues(config.GroupKeys())
		for i, setting := range groupSettings {
			s.Sluice(fmt.Sprint("config set group g", i, " share.auto.offset.reset=by_duration:P99999999999999D ", withinGroupBounds(setting)))
			s.Expect(0, `(?m)^0$`, fmt.Sprint("consume jobs -n 1 --share -g g", i))
		}

		staysIdle(t, usual)
		for i, setting := range topicSettings {
			t.Log(setting)
			s.Holds(fmt.Sprint("t", i), 0, 3)
		}
		for i := range groupSettings {
			s.Await(`jobs +0 +1 `, fmt.Sprint("group describe g", i))
		}
	})
}

// prerequisites returns the flags of a topic on which a setting has an effect.
func prerequisites(setting string) string {
	switch {
	case strings.HasPrefix(setting, "local."), strings.HasPrefix(setting, "remote."):
		return "-c segment.ms=1 -c remote.storage.enable=true -c retention.ms=-1"
	case strings.HasPrefix(setting, "retention.acked."):
		return "-c segment.ms=1 -c retention.policy=acked -c retention.acked.groups=readers"
	}
	return "-c segment.ms=1 -c cleanup.policy=compact,delete"
}

// withinGroupBounds adapts a group's setting to the other settings that limit it.
func withinGroupBounds(setting string) string {
	key, value, _ := strings.Cut(setting, "=")
	protocol, name, _ := strings.Cut(key, ".")
	switch name {
	case "heartbeat.interval.ms":
		return fmt.Sprintf("%s=%d %s.session.timeout.ms=%s", key, math.MaxInt32-1, protocol, value)
	case "record.lock.duration.ms":
		return key + "=3600000"
	case "release.backoff.ms":
		return setting + " share.release.backoff.max.ms=" + value
	}
	return setting
}

func TestLargestValuesOfClients(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		s := site.Start(t, 3, append(frequentChecks, "offsets.retention.minutes=1")...)
		s.Timeout = math.MaxInt64 // Requests then carry the largest timeout too.
		s.Sluice("queue create jobs -p 1 --delay-header due --keep-finished 106751d")
		commitForever(s, "readers", "jobs")
		usual := idleWork()

		for _, due := range []string{"9223372036854775807", "99999999999999999999", "9999-12-31T23:59:59Z"} {
			s.Sluice("produce jobs -H due="+due, "never")
		}
		s.Sluice("produce jobs", "now")
		s.Expect(0, `(?m)^now$`, "consume jobs --share -g jobs -n 1")

		fetch := kmsg.NewPtrFetchRequest()
		fetch.MaxWaitMillis, fetch.MinBytes = math.MaxInt32, math.MaxInt32
		end := kmsg.NewFetchRequestTopicPartition()
		end.FetchOffset, end.PartitionMaxBytes = 4, math.MaxInt32
		fetch.Topics = []kmsg.FetchRequestTopic{{Topic: "jobs", Partitions: []kmsg.FetchRequestTopicPartition{end}}}
		leader := s.Connect(kgo.SeedBrokers(s.Leader("jobs").Address()), kgo.MaxVersions(kversion.V2_0_0()))
		fetched := make(chan error, 1)
		go func() {
			_, err := fetch.RequestWith(t.Context(), leader.SeedBrokers()[0])
			fetched <- err
		}()

		time.Sleep(40 * time.Second)
		staysIdle(t, usual)
		if len(fetched) > 0 {
			t.Errorf("the fetch did not wait: %v", <-fetched)
		}
		s.Expect(0, `jobs +0 +2 `, "group describe readers")
		s.Sluice("produce jobs", "next")
		s.Expect(0, `(?m)^next$`, "consume jobs --share -g jobs -n 1")

		s.Sluice("topic create other")
		s.Sluice("topic add-partitions other --add 1")
		s.Sluice("topic delete other --yes")
	})
}

// The milliseconds of 30 days are negative in 32 bits, unlike those of the largest duration.
func TestTimeoutBeyondTheProtocol(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		s := site.Start(t, 1)
		s.Sluice("topic create orders -p 1")

		s.Timeout = 30 * 24 * time.Hour
		s.Expect(0, "no reassignment in progress", "partition move orders/0 --cancel")
	})
}

// commitForever commits offset 2 with the largest retention, which OffsetCommit has up to version 4.
func commitForever(s *site.Site, group, topic string) {
	req := kmsg.NewPtrOffsetCommitRequest()
	req.Group = group
	req.RetentionTimeMillis = math.MaxInt64
	req.Topics = []kmsg.OffsetCommitRequestTopic{
		{Topic: topic, Partitions: []kmsg.OffsetCommitRequestTopicPartition{{Offset: 2}}},
	}

	resp, err := req.RequestWith(s.T.Context(), s.Connect(kgo.MaxVersions(kversion.V2_0_0())))
	s.Must(err)
	s.Must(kerr.ErrorForCode(resp.Topics[0].Partitions[0].ErrorCode))
}
