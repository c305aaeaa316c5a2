package sluicetest_test

import (
	"context"
	"fmt"
	"net"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"go.uber.org/goleak"

	"github.com/sluicelog/sluice/compat/sluicetest"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// orders writes numbered records to one partition and checks that all of them can be read in order.
type orders struct {
	t       *testing.T
	cluster *sluicetest.Cluster
	written int
}

func (o *orders) writeAndCheck() {
	o.t.Helper()
	ctx, cancel := context.WithTimeout(o.t.Context(), time.Minute)
	defer cancel()
	client := o.cluster.Client(kgo.DefaultProduceTopic("orders"), kgo.ConsumeTopics("orders"))
	defer client.Close()
	if err := client.ProduceSync(ctx, kgo.StringRecord(strconv.Itoa(o.written))).FirstErr(); err != nil {
		o.t.Fatal(err)
	}
	o.written++
	for read := 0; read < o.written; {
		fetches := client.PollFetches(ctx)
		if err := fetches.Err(); err != nil {
			o.t.Fatalf("after %d of %d records: %v", read, o.written, err)
		}
		for _, r := range fetches.Records() {
			if string(r.Value) != strconv.Itoa(read) {
				o.t.Fatalf("record %d is %q", read, r.Value)
			}
			read++
		}
	}
}

func TestSingleBrokerKeepsRecords(t *testing.T) {
	t.Parallel()
	c := sluicetest.New(t, sluicetest.Topic("orders", 1))
	o := orders{t: t, cluster: c}
	o.writeAndCheck()
	c.Kill(1)
	if conn, err := net.Dial("tcp", c.Bootstrap()[0]); err == nil {
		_ = conn.Close()
		t.Fatal("a killed broker accepted a connection")
	}
	c.Restart(1)
	o.writeAndCheck()
	c.Restart(1)
	o.writeAndCheck()
}

func TestClusterSurvivesKills(t *testing.T) {
	t.Parallel()
	c := sluicetest.New(t, sluicetest.Nodes(3), sluicetest.Topic("orders", 1))
	o := orders{t: t, cluster: c}
	for id := 1; id <= 3; id++ {
		c.Kill(id)
		o.writeAndCheck()
		c.Restart(id)
	}
	for id := 1; id <= 3; id++ {
		c.Kill(id)
	}
	c.Restart(1, 2, 3)
	o.writeAndCheck()
}

func TestEveryBrokerKnowsTheTopic(t *testing.T) {
	t.Parallel()
	const partitions = 24
	c := sluicetest.New(t, sluicetest.Nodes(3), sluicetest.Topic("orders", partitions))
	for i, b := range c.Client().SeedBrokers() {
		req := &kmsg.MetadataRequest{Topics: []kmsg.MetadataRequestTopic{{Topic: new("orders")}}}
		resp, err := req.RequestWith(t.Context(), b)
		if err != nil || len(resp.Topics[0].Partitions) != partitions {
			t.Fatalf("broker %d: %+v, %v", i+1, resp, err)
		}
		for _, p := range resp.Topics[0].Partitions {
			if p.Leader < 1 || len(p.ISR) == 0 {
				t.Errorf("broker %d knows no leader: %+v", i+1, p)
			}
		}
	}
}

func BenchmarkNew(b *testing.B) {
	for _, n := range []int{1, 3} {
		b.Run(fmt.Sprint("nodes=", n), func(b *testing.B) {
			for b.Loop() {
				c := sluicetest.New(b, sluicetest.Nodes(n))
				b.StopTimer()
				for id := 1; id <= n; id++ {
					c.Kill(id)
				}
				b.StartTimer()
			}
		})
	}
}

// warnings collects what a cluster logs about its settings.
type warnings struct {
	testing.TB
	logged strings.Builder
}

func (w *warnings) Logf(format string, args ...any) { fmt.Fprintf(&w.logged, format, args...) }

func TestSettingReplacesADefaultSilently(t *testing.T) {
	w := &warnings{TB: t}
	sluicetest.New(w, sluicetest.Setting("group.initial.rebalance.delay.ms", "5"))
	if strings.Contains(w.logged.String(), "overridden") {
		t.Error(w.logged.String())
	}
}
