package api

import (
	"cmp"
	"context"
	"net/netip"
	"strings"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicelog/sluice/cmd/sluice/broker/access/throttle"
	"github.com/sluicelog/sluice/controller/quota"
	"github.com/sluicelog/sluice/kafkaproto"
	records "github.com/sluicelog/sluice/kafkaproto/ask"
	"github.com/sluicelog/sluice/kafkaproto/phases"
)

// maxConnectionDelay bounds the wait of a connection from an address above its quota, as in Kafka.
const maxConnectionDelay = time.Second

// metering is the quota state of a request. A request of a client without quotas has none.
type metering struct {
	throttle.Account
	kind     quota.Kind  // the quota that throttles the response in addition to request time
	onReader atomic.Bool // the connection's reader is in the handler and measures its time

	// An HTTP caller is delayed before its request is handled, and any other client after the response.
	delegated bool
	delayed   time.Duration
}

func clientOf(principal, clientID string) quota.Entity {
	return quota.Entity{User: quota.Name{Text: strings.TrimPrefix(principal, "User:")}, ClientID: quota.Name{Text: clientID}}
}

func (b *Broker) hasQuotas() bool { return b.Quotas != nil && b.Controller.Image().HasQuotas() }

// handleMetered is handle in a cluster that has quotas. Logins are exempt, because their principal is not known yet.
func (b *Broker) handleMetered(r *Request) {
	account, limited := b.Quotas.Account(clientOf(r.Principal(), r.ClientID))
	if !limited || r.loggingIn || r.Key == int16(kmsg.SASLHandshake) {
		b.handle(r)
		return
	}
	m := &metering{Account: account, kind: quota.RequestTime}
	r.metering = m
	r.Info().activity.throttles.noteGroup(r.Body)
	switch req := r.Body.(type) {
	case *kmsg.ProduceRequest:
		// Mute now: while the response waits for its commit, the reader would accept further pipelined requests.
		m.kind = quota.Produce
		if delay, ok := r.chargeBytes(quota.Produce, r.size); !ok {
			return
		} else if delay > 0 {
			r.Conn.Mute(delay)
		}
	case *kmsg.FetchRequest:
		m.kind, req.MaxBytes = quota.Fetch, min(req.MaxBytes, m.FetchBytes())
	case *kmsg.ShareFetchRequest:
		m.kind, req.MaxBytes = quota.Fetch, min(req.MaxBytes, m.FetchBytes())
		req.MinBytes = min(req.MinBytes, m.FetchBytes())
	case *records.Request:
		m.kind = quota.Fetch
		if _, ok := r.chargeBytes(quota.Fetch, 0); !ok {
			return
		}
	}
	started := b.Clock.Steady()
	m.onReader.Store(true)
	b.handle(r)
	m.onReader.Store(false)
	r.chargeTime(started + r.blocked)
}

// chargeTime charges a metered request for the time since started, unless the reader is measuring that time too.
func (r *Request) chargeTime(started time.Duration) {
	if m := r.metering; !m.onReader.Load() {
		m.Charge(quota.RequestTime, (r.broker.Clock.Steady() - started).Seconds())
	}
}

// throttle charges the bytes that a response reads, mutes the connection and returns throttle_time_ms (KIP-219).
func (r *Request) throttle(fetched int) int32 {
	m := r.metering
	if m == nil {
		return 0
	}
	kind, delay := m.kind, m.Charge(m.kind, float64(fetched))
	if kind == quota.Fetch {
		r.Info().activity.awaitedFetchQuota.Store(delay > 0)
	}
	if d := m.Delay(quota.RequestTime); d > delay {
		kind, delay = quota.RequestTime, d
	}
	if delay == 0 {
		return 0
	}
	m.Throttled(kind, delay)
	if m.kind == quota.Fetch {
		r.Info().activity.throttles.noteWait(r.broker.Clock.Steady(), delay, kind, m.Rule(kind))
	}
	r.Mute(delay)
	if !m.delegated {
		m.delayed = delay
	}
	ms := (delay + time.Millisecond - 1).Milliseconds()
	r.Info().activity.throttledMs.Add(ms)
	return int32(ms)
}

// throttleResponse throttles a metered request. A response without throttle_time_ms still mutes the connection.
func (r *Request) throttleResponse(resp kmsg.Response) {
	switch resp := resp.(type) {
	case *records.Response:
		r.throttle(foundBytes(resp.Answer))
	case *phases.InitProducerIDResponse:
		resp.Known.ThrottleMillis = r.throttle(0)
	case kmsg.SetThrottleResponse:
		resp.SetThrottle(r.throttle(0))
	default:
		r.throttle(0)
	}
}

// overFetchQuota reports whether a fetch must return no records, so that reconnecting gains a client nothing. A
// connection that has waited out its throttle is served regardless; otherwise the tenant's others could starve it.
func (r *Request) overFetchQuota() bool {
	return r.metering != nil && !r.Info().activity.awaitedFetchQuota.Load() && r.metering.Delay(quota.Fetch) > 0
}

func foundBytes(answer *records.Answer) (size int) {
	if answer == nil {
		return 0
	}
	for i := range answer.Records {
		record := &answer.Records[i]
		size += len(record.Key) + len(record.Value)
		for _, h := range record.Headers {
			size += len(h.Key) + len(h.Value)
		}
	}
	return size
}

// FindWithinQuota is Find for a caller without a Kafka connection. It waits while the principal exceeds a quota.
func (b *Broker) FindWithinQuota(ctx context.Context, principal string, q records.Query) (answer *records.Answer, err error) {
	overQuota := b.withinQuota(ctx, principal, []quota.Kind{quota.Fetch, quota.RequestTime}, func() int {
		answer, err = b.Find(ctx, q, 0)
		return foundBytes(answer)
	})
	return answer, cmp.Or(overQuota, err)
}

// WithinQuota calls work for a caller without a Kafka connection, and charges its duration to request_percentage. It
// waits while the principal exceeds that quota, and fails with THROTTLING_QUOTA_EXCEEDED if ctx ends meanwhile.
func (b *Broker) WithinQuota(ctx context.Context, principal string, work func()) error {
	return b.withinQuota(ctx, principal, []quota.Kind{quota.RequestTime}, func() int {
		work()
		return 0
	})
}

func (b *Broker) withinQuota(ctx context.Context, principal string, kinds []quota.Kind, work func() (fetched int)) error {
	if !b.hasQuotas() {
		work()
		return nil
	}
	account, _ := b.Quotas.Account(clientOf(principal, ""))
	done, err := account.Await(ctx, kinds...)
	if err != nil {
		return kafkaproto.Faultf(kerr.ThrottlingQuotaExceeded, "%s exceeds a quota: try again later, or raise it with sluice quota set", principal)
	}
	defer done()
	started := b.Clock.Steady()
	account.Charge(quota.Fetch, float64(work()))
	account.Charge(quota.RequestTime, (b.Clock.Steady() - started).Seconds())
	return nil
}

// ThrottleAddress enforces connection_creation_rate (KIP-612); see server.Options.
func (b *Broker) ThrottleAddress(ip netip.Addr) (delay time.Duration, ok bool) {
	if !b.hasQuotas() {
		return 0, true
	}
	account, _ := b.Quotas.Account(quota.Entity{IP: quota.Name{Text: ip.String()}})
	delay, ok = account.TryCharge(quota.Connections, 1, maxConnectionDelay)
	delay = min(delay, maxConnectionDelay)
	account.Throttled(quota.Connections, delay)
	return delay, ok
}
