package cluster

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"reflect"
	"slices"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicelog/sluice/cmd/sluice/calls"
	"github.com/sluicelog/sluice/cmd/sluice/ops"
	"github.com/sluicelog/sluice/cmd/sluice/ops/retry"
	"github.com/sluicelog/sluice/cmd/sluice/ops/roundtrip"
	"github.com/sluicelog/sluice/controller/config"
	"github.com/sluicelog/sluice/kafkaproto/clock"
	"github.com/sluicelog/sluice/kafkaproto/task"
	"github.com/sluicelog/sluice/kafkaproto/units"
)

// probeTimeout is how long a broker may take to report on itself before it counts as unreachable. The console knows no
// round trip to add, but it needs only four to another broker, because it neither connects nor logs in.
const probeTimeout = 2 * time.Second

// maxObstacles keeps the message of a large cluster short.
const maxObstacles = 5

// Inspect reads the metadata from the first seed that responds, and then probes every broker.
func Inspect(ctx context.Context, c *ops.Client) (*View, error) {
	return inspect(ctx, c, func(*View) {})
}

// inspect calls loaded before it probes the brokers.
func inspect(ctx context.Context, c *ops.Client, loaded func(*View)) (*View, error) {
	return retry.Value(ctx, func() (*View, error) {
		b, err := fastestSeed(ctx, c)
		if err != nil {
			return nil, err
		}
		return inspectFrom(ctx, c, b, loaded)
	})
}

func inspectFrom(ctx context.Context, c *ops.Client, source *kgo.Broker, loaded func(*View)) (*View, error) {
	v, err := load(ctx, source)
	if err != nil {
		return nil, err
	}
	loaded(v)
	roundtrip.Together(func() { v.loadQuorum(ctx) }, func() { v.probeBrokers(ctx, c) })
	v.merge()
	return v, ctx.Err()
}

func (v *View) probeBrokers(ctx context.Context, c *ops.Client) {
	seeds, _ := c.OptValue(kgo.SeedBrokers).([]string)
	task.Parallel(ctx, len(v.Brokers), func(i int) {
		b := &v.Brokers[i]
		b.isSeed = slices.Contains(seeds, b.Address)
		if b.State == Missing {
			return
		}
		if err := b.probe(ctx, c, len(v.Partitions)); err != nil {
			if b.Problem = cause(err); b.State == Up {
				b.State = Unreachable
			}
		}
	})
}

// cause shortens the error of a failed connection.
func cause(err error) string {
	if _, ok := errors.AsType[*net.DNSError](err); ok {
		return "no such host"
	}
	switch {
	case errors.Is(err, syscall.ECONNREFUSED):
		return "connection refused"
	case errors.Is(err, context.DeadlineExceeded):
		return "timed out"
	}
	return err.Error()
}

// fastestSeed tries all seeds in parallel, because some may hang.
func fastestSeed(ctx context.Context, c *ops.Client) (*kgo.Broker, error) {
	var requests sync.WaitGroup
	defer requests.Wait()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	type response struct {
		from *kgo.Broker
		err  error
	}
	seeds := c.SeedBrokers()
	responses := make(chan response, len(seeds))
	for _, b := range seeds {
		requests.Go(func() {
			req := kmsg.NewPtrApiVersionsRequest()
			req.ClientSoftwareName, req.ClientSoftwareVersion = "sluice", "unknown"
			_, err := b.Request(ctx, req)
			responses <- response{b, err}
		})
	}
	var last response
	for range seeds {
		if last = <-responses; last.err == nil {
			break
		}
	}
	return last.from, last.err
}

// probe reads a broker's settings, free space and replicas. It connects by address, because a Kafka client does not know
// fenced brokers.
func (b *Broker) probe(whole context.Context, c *ops.Client, partitions int) error {
	limit := roundtrip.Extend(whole, probeTimeout)
	ctx, cancel := context.WithTimeout(whole, limit)
	defer cancel()
	direct, err := c.With(kgo.SeedBrokers(b.Address))
	if err != nil {
		return err
	}
	defer direct.Close()
	at := direct.SeedBrokers()[0]
	req := kmsg.NewPtrDescribeConfigsRequest()
	req.Resources = []kmsg.DescribeConfigsRequestResource{{
		ResourceType: kmsg.ConfigResourceTypeBroker, ResourceName: strconv.Itoa(int(b.ID)),
		ConfigNames: []string{
			drainKey, cordonKey, balancerKey, reserveKey, config.UnconfirmedKey, CopyRateKey, kafkaThrottleKey, config.MinFreeKey, minISRKey,
		},
	}}
	resp, err := req.RequestWith(ctx, at)
	if err != nil {
		return err
	}
	b.settings = make(map[string]string)
	for _, r := range resp.Resources {
		b.denied = r.ErrorCode == kerr.ClusterAuthorizationFailed.Code
		for _, s := range r.Configs {
			if s.Value != nil {
				b.settings[s.Name] = *s.Value
			}
			b.throttle = cmp.Or(kafkaThrottleOf(s), b.throttle)
		}
	}
	if partitions == 0 {
		b.probeDisk(ctx, at)
		return nil
	}
	// The broker has responded, and its next response takes longer with each partition.
	ctx, cancel = context.WithTimeout(whole, limit+units.Duration(partitions, time.Millisecond)/2)
	defer cancel()
	roundtrip.Together(func() { b.probeDisk(ctx, at) }, func() { err = b.probeReplicas(ctx, at) })
	return err
}

// probeDisk leaves the free space unknown if the broker does not report it or its reserve.
func (b *Broker) probeDisk(ctx context.Context, at *kgo.Broker) {
	reserve, err := strconv.ParseInt(b.settings[reserveKey], 10, 64)
	if err != nil {
		return
	}
	req := kmsg.NewPtrDescribeLogDirsRequest()
	req.Topics = []kmsg.DescribeLogDirsRequestTopic{} // nil would mean all
	resp, err := req.RequestWith(ctx, at)
	if err == nil && len(resp.Dirs) == 1 && resp.Dirs[0].ErrorCode == 0 && resp.Dirs[0].UsableBytes >= 0 {
		b.capacity, b.free, b.reserve = resp.Dirs[0].TotalBytes, resp.Dirs[0].UsableBytes, reserve
	}
}

// probeReplicas reads what only this broker knows: its offline replicas and the state of the partitions that it leads.
func (b *Broker) probeReplicas(ctx context.Context, at *kgo.Broker) error {
	resp, err := taggedMetadata(ctx, at, true)
	if err != nil {
		return err
	}
	b.digest, _ = calls.Brief.Get(&resp.UnknownTags) // Apache Kafka sends all partitions instead.
	b.offline, b.leaderless, b.replicas = make(map[Name]bool), make(map[Name]bool), make(map[Name]calls.ReplicaState)
	for _, t := range resp.Topics {
		for _, p := range t.Partitions {
			name := Name{text(t.Topic), p.Partition}
			if slices.Contains(p.OfflineReplicas, b.ID) {
				b.offline[name] = true
			}
			if p.Leader < 0 {
				b.leaderless[name] = true
			}
			if state, err := calls.Replicas.Get(&p.UnknownTags); err == nil {
				b.replicas[name] = state
			}
		}
	}
	return nil
}

// Check returns the first complaint of check about the view of any running broker, or "". Brokers learn of a change at
// different times, and a caller that has waited for it may contact any of them next. With forRestart, it then describes what
// must stop a rolling restart. It asks all brokers for that, because one may report the cause and another only its effect.
func Check(ctx context.Context, c *ops.Client, forRestart bool, check func(*View) string) (string, error) {
	v, err := Inspect(ctx, c)
	if err != nil {
		return "", err
	}
	if complaint := check(v); complaint != "" {
		return complaint, nil
	}
	complaints, obstacles := make([]string, len(v.Brokers)), make([][]string, len(v.Brokers))
	task.Parallel(ctx, len(v.Brokers), func(i int) {
		b := &v.Brokers[i]
		if b.State != Up {
			return
		}
		direct, err := c.With(kgo.SeedBrokers(b.Address))
		if err == nil {
			defer direct.Close()
			complaints[i], err = v.checkAt(ctx, direct.SeedBrokers()[0], b, check)
		}
		if err == nil && complaints[i] == "" && forRestart {
			if obstacles[i], err = restartObstacles(ctx, direct.SeedBrokers()[0]); !v.Sluice { // An old Kafka lacks the request.
				err = ctx.Err()
			}
		}
		if err != nil {
			complaints[i] = fmt.Sprintf("broker %d is unreachable: %s", b.ID, cause(err))
		}
	})
	all := slices.Compact(slices.Sorted(slices.Values(slices.Concat(obstacles...))))
	return cmp.Or(append(complaints, strings.Join(all[:min(len(all), maxObstacles)], "; "))...), nil
}

// checkAt runs check on another broker's metadata, combined with the probes of v.
func (v *View) checkAt(ctx context.Context, at *kgo.Broker, b *Broker, check func(*View) string) (string, error) {
	if v.sharedBy(ctx, at, b) {
		return "", nil
	}
	other, err := load(ctx, at)
	if err != nil {
		return "", err
	}
	other.loadQuorum(ctx)
	if err := ctx.Err(); err != nil {
		return "", err
	}
	all := func(*Broker) bool { return true }
	if theirs, ours := other.brokerIDs(all), v.brokerIDs(all); !slices.Equal(theirs, ours) {
		return fmt.Sprintf("broker %d lists brokers %s, but another broker lists %s", b.ID, joinIDs(theirs), joinIDs(ours)), nil
	}
	for i := range other.Brokers {
		if other.Brokers[i].State == Up {
			other.Brokers[i] = v.Brokers[i]
		}
	}
	other.merge()
	if complaint := check(other); complaint != "" {
		return fmt.Sprintf("according to broker %d, %s", b.ID, complaint), nil
	}
	return "", nil
}

// sharedBy reports whether a broker has the same view, without reading its partitions.
func (v *View) sharedBy(ctx context.Context, at *kgo.Broker, b *Broker) bool {
	if b.digest != v.digest {
		return false
	}
	other := &View{Controller: v.Controller, Source: at}
	other.loadBrokers(ctx, nil)
	other.loadQuorum(ctx)
	return other.Controller == v.Controller && slices.Equal(other.Controllers, v.Controllers) && reflect.DeepEqual(other.verdict, v.verdict) &&
		slices.EqualFunc(other.Brokers, v.Brokers, func(a, b Broker) bool { return a.ID == b.ID && a.State == b.State })
}

// inspectSettled keeps looking for a moment while a failover may be in progress, and returns the best view. It rotates
// through the brokers, because a partitioned broker sees all others as down.
func inspectSettled(ctx context.Context, c *ops.Client, loaded func(*View)) (*View, error) {
	moment, cancel := context.WithTimeout(ctx, roundtrip.Extend(ctx, probeTimeout))
	defer cancel()
	best, err := inspect(ctx, c, loaded)
	if err != nil || best.transientProblems() == 0 {
		return best, err
	}
	_, _ = c.Admin.BrokerMetadata(moment) // Without it, only the first source is tried again.
	sources := append(c.DiscoveredBrokers(), best.Source)
	for round := 0; best.transientProblems() > 0 && moment.Err() == nil; round++ {
		task.Pause(clock.System, 50*time.Millisecond, moment.Done())
		if v, err := inspectFrom(moment, c, sources[round%len(sources)], loaded); err == nil && v.transientProblems() <= best.transientProblems() {
			best = v
		}
	}
	return best, nil
}

func (v *View) transientProblems() int {
	n := len(v.brokerIDs(func(b *Broker) bool { return b.State == Unreachable }))
	if v.Controller < 0 || len(v.quorumSymptoms()) > 0 {
		n++
	}
	return n + len(v.Where(func(p *Partition) bool {
		kind := v.classify(p)
		return kind != "" && kind != underReplicated || slices.ContainsFunc(v.Brokers, func(b Broker) bool { return b.missesLeader(p) })
	}))
}
