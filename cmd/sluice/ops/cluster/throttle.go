package cluster

import (
	"context"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicelog/sluice/cmd/sluice/internal/wording"
	"github.com/sluicelog/sluice/cmd/sluice/ops"
)

const (
	// CopyRateKey limits what a broker sends to new replicas, unless kafkaThrottleKey is set.
	CopyRateKey = "sluice.balancer.bytes.per.second"
	// kafka-reassign-partitions --throttle sets kafkaThrottleKey, and only its --verify removes it.
	kafkaThrottleKey = "leader.replication.throttled.rate"
)

// kafkaThrottle is a broker's kafkaThrottleKey.
type kafkaThrottle struct {
	bytesPerSecond int64
	source         kmsg.ConfigSource
}

// kafkaThrottleOf returns nil for any other setting, and for one without a value.
func kafkaThrottleOf(s kmsg.DescribeConfigsResponseResourceConfig) *kafkaThrottle {
	if s.Name != kafkaThrottleKey || s.Value == nil {
		return nil
	}

	rate, err := strconv.ParseInt(*s.Value, 10, 64)
	if err != nil {
		return nil
	}
	return &kafkaThrottle{bytesPerSecond: rate, source: s.Source}
}

// slowsRebuilds reports whether Kafka's throttle is below the rate that it replaces. A throttle of 0 pauses only
// reassignments, and a CopyRateKey of 0 is no limit.
func (b *Broker) slowsRebuilds() bool {
	if b.throttle == nil || b.throttle.bytesPerSecond == 0 {
		return false
	}

	usual, err := strconv.ParseInt(b.settings[CopyRateKey], 10, 64)
	return err == nil && (usual == 0 || b.throttle.bytesPerSecond < usual)
}

// throttleAdvice names a throttle that may have been left over from a reassignment, while a replica catches up.
func (v *View) throttleAdvice() []string {
	catchingUp := v.Where(func(p *Partition) bool {
		return !p.Leaderless() && slices.ContainsFunc(p.lagging(), func(id int32) bool {
			b := v.Broker(id)
			return b != nil && b.State == Up
		})
	})
	throttled := v.brokerIDs((*Broker).slowsRebuilds)
	if !v.Sluice || len(catchingUp) == 0 || len(throttled) == 0 {
		return nil
	}

	return []string{fmt.Sprintf("%s also limits rebuilds and snapshots, %s; unless a reassignment needs it, %s",
		kafkaThrottleKey, v.lowestThrottle(throttled), v.throttleRemedy(throttled))}
}

// OverriddenCopyRate returns the warning for a change of CopyRateKey on one broker, or on all for -1. It is empty if the
// change takes effect, or if the brokers do not respond promptly.
func OverriddenCopyRate(ctx context.Context, c *ops.Client, broker int32) string {
	ctx, cancel := ops.Optional(ctx)
	defer cancel()

	v, err := Inspect(ctx, c)
	if err != nil {
		return ""
	}

	throttled := v.brokerIDs(func(b *Broker) bool { return b.throttle != nil && (broker < 0 || b.ID == broker) })
	if len(throttled) == 0 {
		return ""
	}
	return fmt.Sprintf("%s has no effect on broker %s, where %s sets the rate, %s; to apply it, %s",
		CopyRateKey, joinIDs(throttled), kafkaThrottleKey, v.lowestThrottle(throttled), v.throttleRemedy(throttled))
}

func (v *View) lowestThrottle(brokers []int32) string {
	lowest := v.Broker(brokers[0])
	for _, id := range brokers {
		if b := v.Broker(id); b.throttle.bytesPerSecond < lowest.throttle.bytesPerSecond {
			lowest = b
		}
	}
	return fmt.Sprintf("to %s/s on broker %d", wording.Bytes(lowest.throttle.bytesPerSecond), lowest.ID)
}

// throttleRemedy says how to remove Kafka's throttle from each place in which the brokers have it.
func (v *View) throttleRemedy(brokers []int32) string {
	from := func(source kmsg.ConfigSource) []int32 {
		return slices.DeleteFunc(slices.Clone(brokers), func(id int32) bool { return v.Broker(id).throttle.source != source })
	}

	var steps []string
	if own := from(kmsg.ConfigSourceDynamicBrokerConfig); len(own) == 1 {
		steps = append(steps, fmt.Sprintf(`run "sluice config set broker %d --unset %s"`, own[0], kafkaThrottleKey))
	} else if len(own) > 1 {
		steps = append(steps, fmt.Sprintf(`run "sluice config set broker ID --unset %s" for broker %s`, kafkaThrottleKey, joinIDs(own)))
	}
	if len(from(kmsg.ConfigSourceDynamicDefaultBrokerConfig)) > 0 {
		steps = append(steps, fmt.Sprintf(`run "sluice config set broker --unset %s"`, kafkaThrottleKey))
	}
	if static := from(kmsg.ConfigSourceStaticBrokerConfig); len(static) > 0 {
		steps = append(steps, "remove it from the configuration file of broker "+joinIDs(static)+" and restart that broker")
	}
	return strings.Join(steps, ", and ")
}
