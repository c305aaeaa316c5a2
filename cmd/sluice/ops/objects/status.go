package objects

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicelog/sluice/cmd/sluice/calls"
	"github.com/sluicelog/sluice/cmd/sluice/calls/health"
	"github.com/sluicelog/sluice/cmd/sluice/ops"
	"github.com/sluicelog/sluice/controller/config"
	"github.com/sluicelog/sluice/kafkaproto/remotestorage"
	"github.com/sluicelog/sluice/kafkaproto/task"
)

// Report describes a cluster's object storage.
type Report struct {
	URL string `json:"url"`
	// LastBackupMs is the time of the newest backup of the metadata, or 0.
	LastBackupMs  int64    `json:"last_backup_ms"`
	PendingPurges int      `json:"pending_purges"`
	Brokers       []Broker `json:"brokers"`
	// Partitions has every tiered partition. One that no broker reports has the leader -1 and the state unknown.
	Partitions []remotestorage.Partition `json:"partitions"`
	Problems   []Problem                 `json:"problems"`
	// Restoring is true while a restore is running.
	Restoring bool `json:"restoring,omitempty"`
	// NoBackup names the topics whose records a restore would lose.
	NoBackup []string `json:"topics_without_backup,omitempty"`

	leaseMs int64
}

// Broker is a broker's view of the ownership.
type Broker struct {
	ID        int32  `json:"id"`
	URL       string `json:"url"`
	Ownership string `json:"ownership"`
}

// Problem is a problem that one or more brokers report.
type Problem struct {
	remotestorage.Problem
	Brokers []int32 `json:"brokers"`
}

// send returns the broker's error with its message.
func send(ctx context.Context, broker kmsg.Requestor, req *remotestorage.Request) (*remotestorage.Response, error) {
	raw, err := broker.Request(ctx, req)
	if err != nil {
		return nil, err
	}
	resp := raw.(*remotestorage.Response)
	return resp, ops.Explain("object storage", kerr.ErrorForCode(resp.ErrorCode), *cmp.Or(resp.ErrorMessage, new("")))
}

// Ask sends a Describe or Check to each broker once. With an error it reports on the brokers that responded.
func Ask(ctx context.Context, c *ops.Client, brokers []int32, req remotestorage.Request) (Report, error) {
	responses, errs := make([]*remotestorage.Response, len(brokers)), make([]error, len(brokers))
	task.Parallel(ctx, len(brokers), func(i int) {
		if responses[i], errs[i] = send(ctx, c.Broker(int(brokers[i])), new(req)); errs[i] != nil {
			errs[i] = fmt.Errorf("broker %d: %w", brokers[i], errs[i])
		}
	})
	r := Report{Brokers: []Broker{}, Partitions: []remotestorage.Partition{}, Problems: []Problem{}}
	topics, led := make(map[string]int32), make(map[ops.Partition]remotestorage.Partition)
	for i, resp := range responses {
		if errs[i] != nil {
			continue
		}
		r.add(&resp.Broker)
		for name, n := range resp.Broker.Topics {
			topics[name] = max(topics[name], n)
		}
		for _, p := range resp.Broker.Partitions {
			led[ops.Partition{Topic: p.Topic, Number: p.Partition}] = p
		}
	}
	for _, name := range slices.Sorted(maps.Keys(topics)) {
		for n := range topics[name] {
			r.Partitions = append(r.Partitions, cmp.Or(led[ops.Partition{Topic: name, Number: n}],
				remotestorage.Partition{Topic: name, Partition: n, Leader: -1, Tier: remotestorage.Tier{State: "unknown"}}))
		}
	}
	return r, cmp.Or(errs...)
}

func (r *Report) add(b *remotestorage.Broker) {
	r.URL, r.leaseMs = cmp.Or(r.URL, b.URL), max(r.leaseMs, b.LeaseMs)
	r.LastBackupMs, r.PendingPurges = max(r.LastBackupMs, b.LastBackupMs), max(r.PendingPurges, b.PendingPurges)
	r.Brokers = append(r.Brokers, Broker{b.ID, b.URL, b.Ownership})
	for _, p := range b.Problems {
		if at := slices.IndexFunc(r.Problems, func(have Problem) bool { return have.Text == p.Text }); at >= 0 {
			r.Problems[at].Brokers = append(r.Problems[at].Brokers, b.ID)
		} else {
			r.Problems = append(r.Problems, Problem{p, []int32{b.ID}})
		}
	}
}

func askAll(ctx context.Context, c *ops.Client, req remotestorage.Request) (Report, error) {
	return ops.Get(ctx, c, func(c *ops.Client) (Report, error) {
		list := kmsg.NewPtrMetadataRequest()
		list.Topics = []kmsg.MetadataRequestTopic{} // nil would mean all
		resp, err := list.RequestWith(ctx, c)
		if err != nil {
			return Report{}, err
		}
		var brokers []int32
		for _, b := range resp.Brokers {
			brokers = append(brokers, b.NodeID)
		}
		slices.Sort(brokers)
		return Ask(ctx, c, brokers, req)
	})
}

// describe is Status without the details, and accepts topics that are not tiered.
func describe(ctx context.Context, c *ops.Client, topics []string) (Report, error) {
	if len(topics) > 0 {
		if _, err := c.Topics(ctx, topics...); err != nil {
			return Report{}, err
		}
	}
	r, err := askAll(ctx, c, remotestorage.Request{Action: remotestorage.Describe, Topics: topics})
	if errors.Is(err, kerr.ClusterAuthorizationFailed) {
		return r, ops.Explain("object storage", err, ops.Missing(err, "Describe", "cluster"))
	} else if err != nil {
		return r, err
	}
	if r.URL == "" && len(r.Problems) == 0 {
		return r, ops.Errorf(ops.NotFound, "the cluster has no object storage: %s is not set", config.RemoteURLKey)
	}
	return r, nil
}

// untiered returns the topics of which a report has no partition.
func (r *Report) untiered(topics []string) []string {
	return slices.DeleteFunc(slices.Clone(topics), func(name string) bool {
		return slices.ContainsFunc(r.Partitions, func(p remotestorage.Partition) bool { return p.Topic == name })
	})
}

func notTiered(topic string) error {
	return ops.Errorf(ops.NotFound, "topic %q is not tiered: %s is not true", topic, config.RemoteEnableKey)
}

// Status asks all active brokers about the named topics, or about all tiered topics.
func Status(ctx context.Context, c *ops.Client, topics ...string) (Report, error) {
	r, err := describe(ctx, c, topics)
	if err != nil {
		return r, err
	}
	if others := r.untiered(topics); len(others) > 0 {
		return r, notTiered(others[0])
	}
	for _, p := range c.ProblemsOfKind(ctx, health.RestoreRunning, calls.NoBackup) {
		if r.Restoring = r.Restoring || p.Kind == health.RestoreRunning; len(topics) == 0 {
			r.NoBackup = append(r.NoBackup, p.Topics...)
		}
	}
	return r, nil
}

// Tiers returns where the records of the named topics are. It omits the partitions that the client may not describe
// or whose leaders do not respond promptly.
func Tiers(ctx context.Context, c *ops.Client, topics []string) map[ops.Partition]*remotestorage.Tier {
	ctx, cancel := ops.Optional(ctx)
	defer cancel()
	r, _ := askAll(ctx, c, remotestorage.Request{Action: remotestorage.Describe, Topics: topics})
	tiers := make(map[ops.Partition]*remotestorage.Tier)
	for _, p := range r.Partitions {
		if p.Leader >= 0 {
			tiers[ops.Partition{Topic: p.Topic, Number: p.Partition}] = &p.Tier
		}
	}
	return tiers
}
