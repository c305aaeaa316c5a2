package cli

import (
	"context"
	"encoding/binary"
	"net"
	"strings"
	"sync"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicelog/sluice/cmd/sluice/ops"
	"github.com/sluicelog/sluice/cmd/sluice/ops/cluster"
	"github.com/sluicelog/sluice/cmd/sluice/ops/queues"
)

// interceptedConn calls intercept before it writes a request with a key, and drops the request on false.
type interceptedConn struct {
	net.Conn
	key       kmsg.Key
	intercept func() bool
}

func (c interceptedConn) Write(request []byte) (int, error) {
	if kmsg.Key(binary.BigEndian.Uint16(request[4:])) == c.key && !c.intercept() {
		return len(request), nil
	}
	return c.Conn.Write(request)
}

func (f *fixture) intercepting(key kmsg.Key, intercept func() bool) *ops.Client {
	c, err := ops.Open(kgo.SeedBrokers(f.addr), kgo.Dialer(func(ctx context.Context, network, host string) (net.Conn, error) {
		conn, err := dialTCP(ctx, network, host)
		return interceptedConn{conn, key, intercept}, err
	}))
	if err != nil {
		f.t.Fatal(err)
	}
	f.t.Cleanup(c.Close)
	return c
}

func TestQueueDeleteLosesNoLateRecord(t *testing.T) {
	isolated(t, func(t *testing.T) {
		f := start(t)
		for key, accepted := range map[kmsg.Key]bool{kmsg.IncrementalAlterConfigs: true, kmsg.DeleteTopics: false} {
			name := key.Name()
			f.ok("", "queue", "create", name, "-c", "max.message.bytes=5000")
			produce := sync.OnceValue(func() bool { return f.run("late\n", "produce", name).code == 0 })
			err := queues.Delete(t.Context(), f.intercepting(key, func() bool { produce(); return true }), name, false)
			if produce() != accepted || (err != nil) != accepted {
				t.Fatalf("a record before %s: acknowledged %t, and the deletion returned %v", name, produce(), err)
			}
			if accepted {
				f.failsWith("topic describe "+name, 0, "max.message.bytes=5000")
			}
		}
	})
}

func TestHealthNamesABrokerThatListsNoProblems(t *testing.T) {
	isolated(t, func(t *testing.T) {
		f := start(t)
		report, err := cluster.Health(t.Context(), f.intercepting(kmsg.DescribeCluster, func() bool { return false }))
		if err != nil || report.Healthy || !strings.Contains(report.Degraded[0].Text, "broker") {
			t.Errorf("got %+v, %v", report, err)
		}
	})
}

func TestRedriveRecordOfHeadersAlone(t *testing.T) {
	isolated(t, func(t *testing.T) {
		f := start(t)
		f.ok("", "queue", "create", "jobs")
		f.ok("\n", words("produce dlq.jobs -Z -H job=7 -H __dlq.errors.topic=jobs -H __dlq.errors.partition=0 -H __dlq.errors.offset=9")...)
		f.ok("", "redrive", "dlq.jobs")
		f.failsWith("consume jobs -e -o json", 0, `"job"`)
	})
}

func TestQueueListNamesABrokerWithUncheckedQueues(t *testing.T) {
	isolated(t, func(t *testing.T) {
		f := start(t)
		all := []queues.Queue{{}}
		err := queues.AddState(t.Context(), f.intercepting(kmsg.DescribeShareGroupOffsets, func() bool { return false }), all)
		if q := all[0]; err == nil || q.Stuck() || len(q.Problems) != 1 || q.Problems[0].Kind != "queues_unknown" {
			t.Errorf("got %+v, %v", q, err)
		}
	})
}
