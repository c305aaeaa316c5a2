package mirror

import (
	"context"
	"maps"
	"math"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicelog/sluice/controller/config"
	"github.com/sluicelog/sluice/controller/meta"
	"github.com/sluicelog/sluice/kafkaproto/clock"
	"github.com/sluicelog/sluice/kafkaproto/mirrors"
	async "github.com/sluicelog/sluice/kafkaproto/task"
	"github.com/sluicelog/sluice/log/store"
)

const (
	// compactionLease bounds the age of the source's settings by which a copy is compacted. It must not grow with distance.
	// A renewal takes three round trips, so above 330 ms compaction pauses between renewals, and stops at 1 s.
	compactionLease   = 3 * time.Second
	compactionRenewal = time.Second
	compactionTimeout = 10 * time.Second
	// maxMillis is the longest time that a local setting can hold.
	maxMillis = int64(math.MaxInt64 / time.Millisecond)
)

// leaseSettings are the only settings of the source that the renewal of a lease sees.
var leaseSettings = []string{
	"cleanup.policy", "min.compaction.lag.ms", "delete.retention.ms", config.CleanupSuspendedKey, retentionPolicy, config.AckedGroupsKey,
}

// compactionLeases holds, by topic, when this broker last asked for settings of the source that allowed its compaction (M12).
type compactionLeases struct {
	mu    sync.Mutex
	asked map[string]clock.Lease
}

func (l *compactionLeases) valid(topic string) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.asked[topic].Valid()
}

// update renews or revokes the leases of some topics, and forgets the expired ones.
func (l *compactionLeases) update(allowed map[string]bool, asked clock.Lease) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.asked == nil {
		l.asked = make(map[string]clock.Lease)
	}
	maps.DeleteFunc(l.asked, func(_ string, old clock.Lease) bool { return !old.Valid() })
	for topic, ok := range allowed {
		if delete(l.asked, topic); ok {
			l.asked[topic] = asked
		}
	}
}

// renewCompaction runs on every broker, because each replica compacts itself. The lease of a topic with
// retention.acked.delay.ms lets a low disk end that delay.
func (r *runner) renewCompaction(ctx context.Context) {
	for r.sleep(ctx, compactionRenewal) {
		img, local := r.image.Load(), make(map[string]store.Config)
		m := img.Mirror(r.name)
		if m == nil || m.State != mirrors.Active {
			continue
		}
		for _, p := range r.o.Engine.All() {
			name := p.TP().Topic
			if link := img.Mirrored(name); link != nil && link.Mirror == r.name &&
				(p.Log().Config().Compact || ackedAtSource(img, name) && img.Topic(name).Settings(r.o.Config).AckedDelay > 0) {
				local[name] = p.Log().Config()
			}
		}
		if len(local) > 0 {
			asked := clock.NewLease(r.o.Clock, compactionLease)
			r.leases.update(r.mayCompact(ctx, m, local), asked)
		}
	}
}

// mayCompact omits the topics on whose settings the source does not agree or respond. The copy of the settings reports that.
func (r *runner) mayCompact(ctx context.Context, m *meta.Mirror, local map[string]store.Config) map[string]bool {
	ctx, cancel := async.WithTimeout(ctx, r.o.Clock, compactionTimeout)
	defer cancel()
	if _, err := r.source.catalog(ctx, m, []string{}); err != nil { // It also updates the client's list of brokers.
		return nil
	}
	var resources []kmsg.DescribeConfigsRequestResource
	for topic := range local {
		resources = append(resources, kmsg.DescribeConfigsRequestResource{
			ResourceType: kmsg.ConfigResourceTypeTopic, ResourceName: topic,
			ConfigNames: leaseSettings,
		})
	}
	agreed, _ := r.source.agreedSettings(ctx, resources)
	allowed := make(map[string]bool)
	for name, topic := range agreed {
		all, here := translate(topic.Configs), local[name]
		allowed[name] = topic.ErrorCode == 0 && (here.Compact && all.allowCompaction(here) || !here.Compact && all.listSameGroups(r.image.Load().Topic(name)))
	}
	return allowed
}

// listSameGroups reports whether the source has acked retention, for the same groups as a local topic.
func (all describedSettings) listSameGroups(local *meta.Topic) bool {
	policy, groups := all[retentionPolicy].Value, all[config.AckedGroupsKey].Value
	return local != nil && policy != nil && *policy == acked && groups != nil && *groups == local.Config[config.AckedGroupsKey]
}

// allowCompaction reports whether a local log removes nothing that the source keeps.
func (all describedSettings) allowCompaction(local store.Config) bool {
	keepsLonger := func(name string, d time.Duration) bool {
		setting, found := all[name]
		if !found {
			return false
		}
		ms, err := strconv.ParseInt(*setting.Value, 10, 64)
		return err != nil || min(ms, maxMillis) > d.Milliseconds()
	}
	if suspended := all[config.CleanupSuspendedKey].Value; suspended != nil && *suspended == "true" {
		return false
	}

	policy, found := all["cleanup.policy"]
	return found && strings.Contains(*policy.Value, "compact") &&
		!keepsLonger("min.compaction.lag.ms", local.MinCompactionLag) && !keepsLonger("delete.retention.ms", local.DeleteRetention)
}
