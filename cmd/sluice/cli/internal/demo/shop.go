package demo

import (
	"context"
	"fmt"
	"maps"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/sluicelog/sluice/cmd/sluice/ops"
	"github.com/sluicelog/sluice/cmd/sluice/ops/access"
	"github.com/sluicelog/sluice/cmd/sluice/ops/groups"
	"github.com/sluicelog/sluice/cmd/sluice/ops/topics"
	"github.com/sluicelog/sluice/controller/acl"
	"github.com/sluicelog/sluice/controller/config"
	"github.com/sluicelog/sluice/kafkaproto/units"
)

const (
	backfillSteps = 80
	setupTimeout  = time.Minute

	// These bound the disk space of each partition.
	retentionBytes = "8388608"
	segmentBytes   = "4194304"
)

// Settings returns the broker settings that the shop needs.
func Settings() map[string]string {
	return map[string]string{
		"transaction.two.phase.commit.enable": "true",
		// The shop and its visitors are anonymous, so ACLs can be tried without stopping either.
		"authorizer.class.name": "org.apache.kafka.metadata.authorizer.StandardAuthorizer", "super.users": "User:ANONYMOUS",
		"offsets.topic.num.partitions": "3", "transaction.state.log.num.partitions": "1", "share.coordinator.state.topic.num.partitions": "1",
		"offsets.topic.segment.bytes": segmentBytes, "share.coordinator.state.topic.segment.bytes": segmentBytes,
	}
}

// Shop is a running demo.
type Shop struct {
	admin    *ops.Client
	encoders encoders
	cancel   context.CancelFunc
	running  sync.WaitGroup
}

// Start creates the topics with some history, and starts the traffic.
func Start(ctx context.Context, bootstrap string, registryURLs []string, opts ...kgo.Opt) (*Shop, error) {
	encoders, err := registerSchemas(ctx, registryURLs)
	if err != nil {
		return nil, fmt.Errorf("register the schemas: %w", err)
	}
	admin, err := ops.Open(append(opts, kgo.SeedBrokers(bootstrap), kgo.ClientID("storefront"), kgo.MetadataMinAge(time.Second))...)
	if err != nil {
		return nil, err
	}
	s := &Shop{admin: admin, encoders: encoders}
	ctx, s.cancel = context.WithCancel(ctx)
	defer time.AfterFunc(setupTimeout, s.cancel).Stop()
	for _, step := range []func(context.Context) error{s.createTopics, s.createQueues, s.createACLs, s.backfill, s.startLedger, s.startClients} {
		if err := step(ctx); err != nil {
			s.Close()
			return nil, err
		}
	}
	return s, nil
}

// Close stops the traffic. It accepts nil.
func (s *Shop) Close() {
	if s == nil {
		return
	}
	s.cancel()
	s.running.Wait()
	s.admin.Close()
}

func (s *Shop) createTopics(ctx context.Context) error {
	topic := func(name string, partitions int32, values map[string]string) topics.Spec {
		bounded := map[string]string{"retention.bytes": retentionBytes, "segment.bytes": segmentBytes}
		maps.Copy(bounded, values)
		return topics.Spec{Name: name, Partitions: partitions, Replicas: -1, Config: bounded}
	}
	validate := fmt.Sprint(s.HasSchemas())
	validated := map[string]string{config.ValueValidationKey: validate}
	for _, spec := range []topics.Spec{
		topic("orders", 6, map[string]string{"index.keys": "key"}),
		topic("customers", 3, map[string]string{"cleanup.policy": "compact", config.ValueValidationKey: validate}),
		topic("payments", 3, validated), topic("shipments", 3, validated), topic("ledger", 1, nil),
		topics.ViewSpec("orders.eu", "orders", "header('region') = 'eu'"),
	} {
		if _, err := topics.Create(ctx, s.admin, spec, false); err != nil {
			return err
		}
	}
	return nil
}

func (s *Shop) createACLs(ctx context.Context) error {
	bindings, err := access.Grant{
		Principals: []string{"User:eu-tax"}, Resources: []acl.Resource{acl.Topic("orders.eu"), acl.Group("eu-tax")}, Consumer: true,
	}.Bindings()
	if err == nil {
		_, err = access.CreateACLs(ctx, s.admin, bindings)
	}
	return err
}

// backfill also leaves a stopped group, whose offsets can be reset.
func (s *Shop) backfill(ctx context.Context) error {
	var all []*kgo.Record
	for n := range backfillSteps {
		for _, r := range events(n) {
			if err := s.encoders[r.Topic].Encode(ctx, r); err != nil {
				return err
			}
			r.Timestamp = time.Now().Add(-units.Duration(backfillSteps-n, time.Second))
			all = append(all, r)
		}
	}
	if err := s.admin.ProduceSync(ctx, all...).FirstErr(); err != nil {
		return err
	}
	plan, err := groups.PlanSeek(ctx, s.admin, groups.Seek{Group: "nightly-report", Topics: groups.Selection{"payments": nil}, By: new(int64(10))})
	if err != nil {
		return err
	}
	return plan.Apply(ctx, s.admin)
}
