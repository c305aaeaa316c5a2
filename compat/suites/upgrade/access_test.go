//go:build upgrade

package upgrade

import (
	"testing"

	"github.com/sluicelog/sluice/compat/rigs/cluster"
	"github.com/sluicelog/sluice/compat/rigs/site"
)

// TestAccessThroughAnUpgradeFromRelease05 tries to block a user at each step. Her dead letters have copies that only Alter on the
// cluster allowed.
func TestAccessThroughAnUpgradeFromRelease05(t *testing.T) {
	t.Parallel()
	issuer, previous, current := site.NewIssuer(t), release(t, 5), cluster.Binary(t)
	s := site.New(t, 1, cluster.Options{Binary: previous, Overrides: append(issuer.Settings(), "sluice.http.listeners=",
		"listener.security.protocol.map=PLAINTEXT:SASL_PLAINTEXT", "sasl.enabled.mechanisms=OAUTHBEARER",
		"authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer", "super.users=User:admin")})
	admin, carol := s.As(issuer, "admin"), s.As(issuer, "carol")
	run := func(binary string) {
		s.Brokers[0].SetBinary(binary)
		s.Start()
	}
	run(previous)
	admin.Binary = previous
	carol.Binary = previous
	admin.Sluice("topic create jobs -p 1 -c retention.policy=acked -c retention.acked.groups=workers")
	admin.Sluice("topic create dlq.jobs -p 1 -c errors.deadletterqueue.group.enable=true")
	admin.Sluice("acl create --principal carol --operation alter --cluster")
	admin.Sluice("acl create --principal carol --operation all --topic dlq.jobs --group workers")
	carol.Sluice("config set group workers errors.deadletterqueue.topic.name=dlq.jobs errors.deadletterqueue.copy.record.enable=true " +
		"share.auto.offset.reset=earliest")
	reject := func(job string) {
		admin.Sluice("produce jobs", job)
		admin.Expect(0, job, "consume jobs --share -g workers --ack reject -n 1")
	}
	reject("before")
	admin.Await("^before\n$", "consume dlq.jobs -e -q")

	run(current)
	admin.Binary = ""
	carol.Binary = ""
	admin.Expect(1, "sluice cluster upgrade", "user block carol --yes")
	carol.Sluice("topic describe dlq.jobs")

	reject("after")
	cleared := admin.Problem("dead_letters_stuck")
	admin.Expect(1, "(?s)lacks Read permission on the consumed topic.*grant the author", "cluster health")
	admin.Expect(0, `"User:carol" lacks Read permission on topic jobs`, "acl authors")
	s.Brokers[0].Kill()
	run(current)
	admin.Sluice("acl create --principal carol --operation read --topic jobs")
	admin.Await("^before\nafter\n$", "consume dlq.jobs -e -q")
	cleared()

	admin.Sluice("cluster upgrade")
	admin.Sluice("user block carol --yes")
	s.Brokers[0].SetBinary(previous)
	wantExit(t, s.Brokers[0], "written by a newer release")
	run(current)
	carol.Expect(5, "is blocked", "topic list")
}
