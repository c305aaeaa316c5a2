package cli

import (
	"cmp"
	"strings"
	"testing"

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
		if r := f.run("", words("consume orders --share -g workers -n 1")...); r.code != exitConflict || r.out != "" {
			t.Errorf("a share group with the default isolation level: %+v", r)
		}
		f.ok("", words("config set group workers share.isolation.level=read_committed")...)
		if got := f.ok("", words("consume orders --share -g workers -n 1")...); got != "committed\n" {
			t.Errorf("after the remedy: %q", got)
		}

		f.ok("", words("group seek --share --topic orders --to 2 late")...)
		if got := f.ok("", words("consume orders --share -g late -n 1")...); got != "committed\n" {
			t.Errorf("a committed transaction at the default isolation level: %q", got)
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
