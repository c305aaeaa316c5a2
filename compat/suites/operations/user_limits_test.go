package operations

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/sluicelog/sluice/compat/rigs/bubble"
	"github.com/sluicelog/sluice/compat/rigs/cluster"
	"github.com/sluicelog/sluice/compat/rigs/site"
)

// TestUserAtItsLimit denies the only user the AlterConfigs that would exempt it, and allows it again for each remedy.
func TestUserAtItsLimit(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		web := cluster.FreeAddress(t)
		s := emptySite(t, 1, "sluice.http.listeners="+web, "authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer",
			"allow.everyone.if.no.acl.found=true", "sluice.partition.max.producers=8", "group.initial.rebalance.delay.ms=0",
			"offsets.topic.num.partitions=1", "transaction.state.log.num.partitions=1")
		long := strings.Repeat("t", 249) // makes a transaction cost more than its id
		s.Sluice("topic create t -p 1")
		s.Sluice("topic create -p 1 " + long)
		s.Sluice("acl create --principal ANONYMOUS --operation all --cluster")
		const denial = " --principal ANONYMOUS --operation alter-configs --cluster"
		const unlimited = "sluice.user.max.bytes=0"
		produce := func(ctx context.Context, _ string) error {
			return s.Connect().ProduceSync(ctx, &kgo.Record{Topic: "t"}).FirstErr()
		}
		for _, c := range []struct {
			things, remedy string
			create         func(ctx context.Context, name string) error
		}{
			{"producer ids.*sluice.partition.max.producers", "sluice.partition.max.producers=100", produce},
			{"open transactions.*sluice.user.max.bytes", unlimited, func(ctx context.Context, name string) error {
				c := s.Connect(kgo.TransactionalID(name))
				s.Must(c.BeginTransaction())
				return c.ProduceSync(ctx, &kgo.Record{Topic: long}).FirstErr()
			}},
			{"topics.*sluice.user.max.bytes", unlimited, func(ctx context.Context, name string) error {
				_, err := kadm.NewClient(s.Connect()).CreateTopic(ctx, 1, 1, nil, name)
				return err
			}},
			{"transactional ids.*sluice.user.max.bytes", unlimited, func(ctx context.Context, name string) error {
				_, _, err := s.Connect(kgo.TransactionalID(name)).ProducerID(ctx)
				return err
			}},
			{"group.*sluice.user.max.bytes", unlimited, func(ctx context.Context, name string) error {
				return s.Connect(kgo.ConsumerGroup(name), kgo.ConsumeTopics("t")).PollFetches(ctx).Err()
			}},
		} {
			s.Sluice("config set broker sluice.user.max.bytes=4700")
			s.Sluice("acl create --deny" + denial)
			ctx, cancel := context.WithTimeout(t.Context(), site.Patience)
			var err error
			for n := 0; err == nil && n < 50; n++ {
				err = c.create(ctx, fmt.Sprint("n", n))
			}
			if !errors.Is(err, kerr.PolicyViolation) {
				t.Fatalf("%s: the client reports %v", c.things, err)
			}
			cleared := s.Problem("user_limit_reached")
			s.Expect(1, "User:ANONYMOUS (has reached|would exceed) its limit for "+c.things, "cluster health")
			s.Responds(web, "/readyz?verbose", http.StatusOK, "there is a problem of kind user_limit_reached") // and not the user's name
			s.Healthy()
			s.Sluice("acl delete --yes" + denial)
			s.Sluice("config set broker " + c.remedy)
			s.Sluice("acl create --deny" + denial)
			s.Must(c.create(ctx, "next"))
			cleared()
			s.Sluice("acl delete --yes" + denial)
			cancel()
		}
	})
}
