//go:build upgrade

package prepared

import (
	"net/http"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kbin"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicelog/sluice/compat/rigs/cluster"
)

func TestPreparedByRelease(t *testing.T) { completeWithSettingOff(t, cluster.ReleasedBinary(t)) }

// longID encodes a transactional id that kmsg rejects, in place of the null at the start of a flexible request.
type longID struct {
	*kmsg.InitProducerIDRequest
	id string
}

func (r longID) AppendTo(dst []byte) []byte {
	return append(kbin.AppendCompactBytes(dst, []byte(r.id)), r.InitProducerIDRequest.AppendTo(nil)[1:]...)
}

func TestRecordsAcceptedByReleaseLoad(t *testing.T) {
	dir := t.TempDir()
	c, _ := single(t, cluster.ReleasedBinary(t), dir)
	token := c.prepare("a")
	for _, length := range []int{40_000, 1<<16 + 1} { // the second length wraps to that of "a"
		req := kmsg.NewPtrInitProducerIDRequest()
		req.TransactionTimeoutMillis = 1000
		resp, err := c.kafka.Broker(1).Request(c.ctx, longID{req, strings.Repeat("a", length)})
		c.Must(err)
		c.Must(kerr.ErrorForCode(resp.(*kmsg.InitProducerIDResponse).ErrorCode))
	}
	for topic, r := range newerRecords {
		c.Must(c.produceInternal(topic, "junk", "junk"))
		c.Must(c.produceInternal(topic, r[0], "junk"))
	}
	c.Brokers[0].Kill()
	c, _ = single(t, cluster.Binary(t), dir)
	if all, err := c.phases.List(c.ctx); err != nil || len(all) != 1 {
		t.Errorf("listed %d ids, want 1: %v", len(all), err)
	}
	c.Must(c.phases.Complete(c.ctx, "a", token, true))
	c.wantCommitted("a")
	c.wantGroupCoordinator()
}

// Release 0.1 stores any record, which stands in for a newer release here.
func TestUnreadableRecordAndWayOut(t *testing.T) {
	dir := t.TempDir()
	c, _ := single(t, cluster.ReleasedBinary(t), dir)
	token := c.prepare("a")
	for topic, r := range newerRecords {
		c.Must(c.produceInternal(topic, r[0], r[1]))
	}
	c.Brokers[0].Kill()
	c, address := single(t, cluster.Binary(t), dir)
	var items []string
	c.Poll("/readyz names both partitions", func() bool {
		status, text := c.http("GET", address+"/readyz", "")
		items = slices.Compact(slices.Sorted(slices.Values(regexp.MustCompile(`__\w+-0:\d+`).FindAllString(text, -1))))
		return status == http.StatusServiceUnavailable && len(items) == 2
	})
	if !strings.Contains(c.Brokers[0].Output(), "unknown version 2") {
		t.Error("the log does not give the cause")
	}
	loaded := c.Problem("coordinator_unreadable")
	c.Brokers[0].Kill()
	before := c.Site
	c, address = single(t, cluster.Binary(t), dir, "sluice.coordinator.skip.unreadable="+strings.Join(items, ","))
	before.Brokers, before.Bootstrap = c.Brokers, c.Bootstrap
	loaded()
	c.Poll("ready", func() bool {
		status, _ := c.http("GET", address+"/readyz", "")
		return status == http.StatusOK
	})
	c.Must(c.phases.Complete(c.ctx, "a", token, true))
	c.wantCommitted("a")
	c.wantGroupCoordinator()
}
