package queues

import (
	"errors"
	"fmt"
	"strings"
	"syscall"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
)

// rejectAll creates a topic, and a share group of the same name that rejects the given records.
func (o operator) rejectAll(name string, copied bool, lines ...string) {
	o.Helper()
	o.Sluice("topic create " + name + " -p 2 -c max.message.bytes=20000")
	o.Sluice("topic create dlq." + name + " -c errors.deadletterqueue.group.enable=true")
	o.Sluice(fmt.Sprintf("config set group %s share.auto.offset.reset=earliest errors.deadletterqueue.topic.name=dlq.%[1]s "+
		"errors.deadletterqueue.copy.record.enable=%t", name, copied))
	cl := o.Connect(kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.ProducerBatchMaxBytes(20000))
	var records []*kgo.Record
	for i, line := range lines {
		records = append(records, &kgo.Record{
			Topic: name, Partition: int32(i % 2), Key: []byte("k"), Value: []byte(line),
			Headers: []kgo.RecordHeader{{Key: "trace", Value: []byte("7")}},
		})
	}
	o.Must(cl.ProduceSync(o.Context(), records...).FirstErr())
	o.prints("consume "+name+" --share -e --ack reject -g "+name, lines...)
}

func (o operator) deleteFirstRecord(topic string) {
	offsets := kadm.Offsets{}
	offsets.AddOffset(topic, 0, 1, -1)
	deleted, err := kadm.NewClient(o.Connect()).DeleteRecords(o.Context(), offsets)
	o.Must(errors.Join(err, deleted.Error()))
}

func TestRedriveOnBinary(t *testing.T) {
	t.Parallel()
	o := newOperator(t, 3)
	const everything = ` -f %p,%k,%v,%h{%k=%v}\n`
	o.step("from copies", func(o operator) {
		o.rejectAll("copied", true, "a", "b")
		o.deleteFirstRecord("copied")
		o.prints("redrive dlq.copied --dry-run", strings.Fields("would send 2 records to copied")...)
		o.Sluice("redrive dlq.copied -n 1")
		o.prints("redrive dlq.copied --dry-run", strings.Fields("would send 1 record to copied")...)
		o.Sluice("redrive dlq.copied")
		o.Sluice("redrive dlq.copied")
		o.prints("consume copied --share -g copied -e"+everything, "0,k,a,trace=7", "1,k,b,trace=7")
		o.Sluice("topic create other")
		o.Sluice("redrive dlq.copied --to other --progress-group again")
		o.prints("consume other -e", "a", "b")
		o.fails("redrive other", 4, "neither a dead-letter topic")
	})
	o.step("from the original topic", func(o operator) {
		o.rejectAll("bare", false, "gone", "b", "c")
		o.deleteFirstRecord("bare")
		o.fails("redrive dlq.bare", 3, "has removed bare/0@0")
		o.Sluice("redrive dlq.bare --skip-missing")
		o.Sluice("redrive dlq.bare")
		o.prints("consume bare --share -g bare -e"+everything, "1,k,b,trace=7", "0,k,c,trace=7")
		o.Sluice("topic delete bare --yes")
		o.Sluice("topic create bare -p 2")
		o.fails("redrive dlq.bare --progress-group again", 3, "deleted and created again")
	})
	o.step("interrupted", func(o operator) {
		jobs := jobNames(0, 10_000)
		o.rejectAll("many", false, jobs...)
		adm := kadm.NewClient(o.Connect())
		written := func() int64 {
			ends, _ := adm.ListEndOffsets(o.Context(), "many")
			return ends["many"][0].Offset + ends["many"][1].Offset
		}
		for _, signal := range []syscall.Signal{syscall.SIGINT, syscall.SIGKILL} {
			before, command := written(), o.Command("redrive dlq.many -n 4000")
			o.Must(command.Start())
			o.Poll("the first records", func() bool { return written() > before+2 })
			o.Must(command.Signal(signal))
			o.Logf("%v after %d offsets: %v", signal, written()-before, command.Wait())
		}
		o.killLeader("dlq.many")
		o.Sluice("redrive dlq.many")
		o.Sluice("config set group many share.isolation.level=read_committed")
		o.prints("consume many --share -g many -e", jobs...)
	})
}
