package api

import (
	"fmt"
	"hash/maphash"
	"maps"
	"math"
	"net"
	"slices"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	samples "github.com/sluicelog/sluice/cmd/sluice/calls/activity"
	"github.com/sluicelog/sluice/controller/quota"
	"github.com/sluicelog/sluice/kafkaproto/server"
)

// A connection counts as throttled once it has waited for throttledShare of the time, in a moving average with the time
// constant waitMemory. That takes 10 s of uninterrupted waits, and ends at most 10 s after them.
const (
	waitMemory     = 15 * time.Second
	throttledShare = 0.5
)

// throttleHistory lets the diagnosis of lag attribute a quota to a group. Only a client with a quota has one.
type throttleHistory struct {
	group atomic.Uint64 // groupHash of the last heartbeat or commit
	waits atomic.Pointer[fetchWaits]
}

var groupSeed = maphash.MakeSeed()

// groupHash stands in for a group id, which can be as long as a request and would stay outside the memory budget.
func groupHash(group string) uint64 { return maphash.String(groupSeed, group) }

// fetchWaits is the moving average of the time for which a connection's fetches were throttled.
type fetchWaits struct {
	until time.Duration // the end of the last wait, by the monotonic clock
	share float64       // at that time
	kind  quota.Kind
	rule  *quota.Rule
}

func decay(elapsed time.Duration) float64 { return math.Exp(-elapsed.Seconds() / waitMemory.Seconds()) }

func (w *fetchWaits) shareAt(now time.Duration) float64 {
	if w == nil {
		return 0
	}
	return w.share * decay(max(now-w.until, 0))
}

func (h *throttleHistory) noteGroup(request kmsg.Request) {
	var group string
	switch req := request.(type) {
	case *kmsg.HeartbeatRequest:
		group = req.Group
	case *kmsg.ConsumerGroupHeartbeatRequest:
		group = req.Group
	case *kmsg.ShareGroupHeartbeatRequest:
		group = req.GroupID
	case *kmsg.StreamsGroupHeartbeatRequest:
		group = req.Group
	case *kmsg.OffsetCommitRequest:
		group = req.Group
	default:
		return
	}

	h.group.Store(groupHash(group))
}

// noteWait records a wait that begins now. It counts an overlap with the previous wait once.
func (h *throttleHistory) noteWait(now, delay time.Duration, kind quota.Kind, rule *quota.Rule) {
	last, from := h.waits.Load(), now
	if last != nil {
		from = max(now, last.until)
	}

	until := max(now+delay, from)
	share := 1 - (1-last.shareAt(from))*decay(until-from)
	h.waits.Store(&fetchWaits{until: until, share: share, kind: kind, rule: rule})
}

// ThrottlesOf returns the clients of a group that this broker coordinates, and the clients of any group whose fetches it throttles.
func (b *Broker) ThrottlesOf(group string, conns []*server.Conn) ([]samples.Client, []samples.Throttle) {
	if !b.hasQuotas() {
		return nil, nil
	}

	now, hash := b.Clock.Steady(), groupHash(group)
	clients, throttles := map[samples.Client]bool{}, map[samples.Throttle]bool{}
	for _, conn := range conns {
		info, ok := conn.User().(*ClientInfo)
		if !ok {
			continue
		}
		history := &info.activity.throttles
		if history.group.Load() == hash && len(clients) < samples.MaxRows {
			clients[clientOfConn(conn)] = true
		}
		if w := history.waits.Load(); w.shareAt(now) >= throttledShare && w.rule != nil && len(throttles) < samples.MaxRows {
			throttles[samples.Throttle{
				Client: clientOfConn(conn), Group: group, Quota: w.kind.String(),
				Entity: shortName(w.rule.Entity.String()), Limit: w.rule.Limits[w.kind],
			}] = true
		}
	}
	return slices.Collect(maps.Keys(clients)), slices.Collect(maps.Keys(throttles))
}

func clientOfConn(conn *server.Conn) samples.Client {
	summary, address := DescribeConn(conn), conn.RemoteAddr().String()
	if host, _, err := net.SplitHostPort(address); err == nil {
		address = host
	}
	return samples.Client{Principal: shortName(summary.Principal), ClientID: shortName(summary.ClientID), Host: address}
}

func shortName(name string) string { return fmt.Sprintf("%.200s", name) }
