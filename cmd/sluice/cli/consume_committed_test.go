package cli

import (
	"cmp"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

// writeOpen writes a record with the key k to the topic orders, and leaves its transaction open.
func (f *fixture) writeOpen(value string) *kgo.Client {
	f.t.Helper()
	c := f.oddClient(kgo.TransactionalID(value))
	record := &kgo.Record{Topic: "orders", Key: []byte("k"), Value: []byte(value)}
	if err := cmp.Or(c.BeginTransaction(), c.ProduceSync(f.t.Context(), record).FirstErr()); err != nil {
		f.t.Fatal(err)
	}
	return c
}

func (f *fixture) endOpen(c *kgo.Client, outcome kgo.TransactionEndTry) {
	f.t.Helper()
	if err := c.EndTransaction(f.t.Context(), outcome); err != nil {
		f.t.Fatal(err)
	}
}

func TestConsumePrintsNoAbortedRecord(t *testing.T) {
	isolated(t, func(t *testing.T) {
		f := start(t)
		f.ok("", words("topic create orders -p 1")...)
		f.endOpen(f.writeOpen("aborted"), kgo.TryAbort)
		f.endOpen(f.writeOpen("committed"), kgo.TryCommit)

		const all = "aborted\ncommitted\n"
		for flags, want := range map[string]string{
			"-e": "committed\n", "-n 1": "committed\n", "-e -g billing": "committed\n", "-o 0:1": "",
			"-e --read-uncommitted": all, "-e -X isolation.level=read_uncommitted": all,
			"-e --read-uncommitted -X isolation.level=read_committed": all,
		} {
			if got := f.ok("", words("consume orders "+flags)...); got != want {
				t.Errorf("%s: got %q, want %q", flags, got, want)
			}
		}

		if r := f.runKafka("", "kafka-console-consumer --bootstrap-server "+f.addr+" --topic orders --from-beginning --max-messages 2"); r.out != all {
			t.Errorf("Kafka's consumer: %+v", r)
		}

		f.ok("", words("config set group workers share.auto.offset.reset=earliest")...)
		if got := f.ok("", words("consume orders --share -g workers -n 1")...); got != "committed\n" {
			t.Errorf("a share group with the default isolation level: %q", got)
		}

		f.expectExit(exitUsage, "share.isolation.level=read_uncommitted", "", "consume orders --share -g workers --read-uncommitted")

		f.ok("", words("group seek --share --topic orders --to start chosen")...)
		f.ok("", words("config set group chosen share.isolation.level=read_uncommitted")...)
		if got := f.ok("", words("consume orders --share -g chosen -e")...); got != all {
			t.Errorf("a share group that has chosen read_uncommitted: %q", got)
		}
	})
}

// startDeliveringAborted returns a broker with the topic orders, whose share group workers reads uncommitted records
// without showing that anyone has chosen it. The commands see it as they see a broker with Kafka's default.
func startDeliveringAborted(t *testing.T) *fixture {
	f := startWithACLs(t)
	f.ok("", words("acl create --principal ANONYMOUS --operation All --transactional-id *")...)
	f.ok("", words("topic create orders -p 1")...)
	f.ok("", words("group seek --share --topic orders --to start workers")...)
	f.ok("", words("config set group workers share.isolation.level=read_uncommitted")...)
	f.ok("", words("acl create --deny --principal ANONYMOUS --operation DescribeConfigs --group *")...)
	return f
}

func TestShareGroupReadsCommittedRecordsByDefault(t *testing.T) {
	isolated(t, func(t *testing.T) {
		f := start(t)
		f.ok("", words("topic create orders -p 1")...)
		f.ok("", words("group seek --share --topic orders --to start workers")...)
		f.endOpen(f.writeOpen("aborted"), kgo.TryAbort)
		f.endOpen(f.writeOpen("committed"), kgo.TryCommit)
		f.writeOpen("open")

		got := f.oddClient(kgo.ShareGroup("workers"), kgo.ConsumeTopics("orders")).PollFetches(t.Context()).Records()
		if len(got) != 1 || string(got[0].Value) != "committed" {
			t.Errorf("a client library has received %d records: %+v", len(got), got)
		}
	})
}

func TestShareConsumerPrintsNoOpenTransaction(t *testing.T) {
	isolated(t, func(t *testing.T) {
		f := startDeliveringAborted(t)
		open := f.writeOpen("open")
		if r := f.run("", words("consume orders --share -g workers -e --timeout 2s")...); r.code != exitConflict || r.out != "" {
			t.Errorf("while the transaction is open: %+v", r)
		}

		f.endOpen(open, kgo.TryCommit)
		if got := f.ok("", words("consume orders --share -g workers -e")...); got != "open\n" {
			t.Errorf("after the commit: %q", got)
		}
	})
}

func TestWorkerOfAPlainGroupRunsOnlyCommittedJobs(t *testing.T) {
	isolated(t, func(t *testing.T) {
		f := startDeliveringAborted(t)
		f.endOpen(f.writeOpen("aborted"), kgo.TryAbort)
		slow := f.writeOpen("slow")

		r := f.background(nil, words("queue work orders -g workers --until-empty -- cat")...)
		r.await("skip the aborted job", func(_, said string) bool { return strings.Contains(said, "orders/0@0") })
		f.endOpen(slow, kgo.TryCommit)
		if code := r.wait(); code != 0 || r.out.String() != "slow" {
			t.Errorf("exit %d, output %q", code, r.out.String())
		}
	})
}

func TestHiddenIsolationLevelLetsNoAbortedJobThrough(t *testing.T) {
	isolated(t, func(t *testing.T) {
		f := startWithACLs(t)
		f.ok("", words("acl create --principal ANONYMOUS --operation All --transactional-id *")...)
		f.ok("", words("queue create orders -p 1")...)
		f.ok("", words("group seek --share --topic orders --to start workers")...)
		f.ok("", words("group seek --share --topic orders --to start readers")...)
		f.ok("", words("config set group readers share.isolation.level=read_uncommitted")...)
		f.endOpen(f.writeOpen("aborted"), kgo.TryAbort)
		f.endOpen(f.writeOpen("committed"), kgo.TryCommit)

		f.ok("", words("acl create --deny --principal ANONYMOUS --operation DescribeConfigs --group * --topic *")...)
		for _, line := range []string{
			"queue work orders -g workers --until-empty -- cat", "consume orders --share -g readers -e", "queue work orders --until-empty -- cat",
		} {
			if got := f.ok("", words(line)...); strings.TrimSpace(got) != "committed" {
				t.Errorf("%s: got %q", line, got)
			}
		}
	})
}

// TestConsumeEndsBesideALongTransaction has the order of a Flink sink, which begins a transaction before it commits the last.
func TestConsumeEndsBesideALongTransaction(t *testing.T) {
	isolated(t, func(t *testing.T) {
		f := start(t)
		f.ok("", words("topic create orders -p 1")...)
		first := f.writeOpen("first")
		f.writeOpen("open")
		f.endOpen(first, kgo.TryCommit)
		f.endOpen(f.writeOpen("aborted"), kgo.TryAbort)

		for _, flags := range []string{"-e", "-e -g billing", "-e -J --raw --read-committed"} {
			if got := f.ok("", words("consume orders "+flags)...); !strings.Contains(got, "first") || strings.Count(got, "\n") != 1 {
				t.Errorf("%s: got %q", flags, got)
			}
		}

		f.endOpen(f.writeOpen("held"), kgo.TryCommit)
		f.ok("plain", words("produce orders")...)
		for offsets, want := range map[string]int{"0:5": 0, "0:6": exitUnreachable, "0:end": exitUnreachable} {
			if r := f.run("", words("consume orders --timeout 2s -o "+offsets)...); r.code != want || r.out != "first\n" {
				t.Errorf("%s: %+v", offsets, r)
			}
		}
	})
}

func TestConsumeStartsAtAnOffsetBehindAnOpenTransaction(t *testing.T) {
	isolated(t, func(t *testing.T) {
		f := start(t)
		f.ok("", words("topic create orders -p 1")...)
		open := f.writeOpen("open")
		f.ok("one\ntwo\n", words("produce orders")...)

		r := f.background(nil, words("consume orders -o 2 -n 1")...)
		time.Sleep(time.Second)
		f.endOpen(open, kgo.TryCommit)
		if code := r.wait(); code != 0 || r.out.String() != "two\n" {
			t.Errorf("exit %d, output %q", code, r.out.String())
		}
	})
}

func TestOpenTransactionHoldsBackRecords(t *testing.T) {
	isolated(t, func(t *testing.T) {
		f := start(t)
		f.ok("", words("topic create orders -p 1")...)
		f.ok("before", words("produce orders -k k")...)
		open := f.writeOpen("open")
		f.ok("after", words("produce orders -k k")...)

		for line, want := range map[string]int{
			"consume orders -e --timeout 2s": exitUnreachable, "consume orders -e -g billing --timeout 2s": exitUnreachable,
			"consume orders -e --read-committed": 0, "consume orders -e -n 1": 0, "get orders k": 0,
		} {
			if r := f.run("", words(line)...); r.code != want || !strings.Contains(r.out, "before") {
				t.Errorf("%s: %+v", line, r)
			}
		}

		r := f.background(nil, words("consume orders -e --timeout 1m")...)
		r.await("wait for the transaction", func(_, said string) bool { return strings.Contains(said, "orders/0") })
		f.endOpen(open, kgo.TryAbort)
		if code := r.wait(); code != 0 || r.out.String() != "before\nafter\n" {
			t.Errorf("exit %d, output %q", code, r.out.String())
		}
	})
}
