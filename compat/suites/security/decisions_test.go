package security

import (
	"slices"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/sasl/oauth"

	"github.com/sluicelog/sluice/compat/rigs/bubble"
	"github.com/sluicelog/sluice/compat/rigs/site"
)

func TestDecisionsFollowACLs(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		issuer := site.NewIssuer(t)
		s := site.Start(t, 1, slices.Concat(aclSettings(), memberSettings(issuer))...)
		admin, ops := s.As(issuer, "admin"), s.As(issuer, "ops")
		admin.Sluice("topic create public")
		admin.Sluice("topic create payroll")
		ops.Expect(5, "Describe permission on the cluster", "cluster clients")
		ops.Expect(5, "Describe permission on the cluster", "cluster latency")
		admin.Expect(0, "REPLICAS", "cluster latency")
		ops.Expect(5, "", "topic describe payroll")
		s.As(site.NewIssuer(t), "stranger").Try("topic list")
		admin.Await(`(?s)request denied.*User:ops.*Topic:payroll.*sluice acl explain`, "cluster clients denied")
		admin.Await(`(?s)login failed.*OAUTHBEARER.*credentials`, "cluster clients login")

		login := oauth.Auth{Token: issuer.Token("ops")}.AsMechanism()
		for _, topic := range []string{"public", "payroll"} {
			writer := dialFrames(t, s.Brokers[0].Address())
			writer.login(login, 2)
			writer.call(&kmsg.ProduceRequest{Version: 9, Topics: []kmsg.ProduceRequestTopic{
				{Topic: topic, Partitions: make([]kmsg.ProduceRequestTopicPartition, 1)},
			}})
			admin.Await(`(?s)User:ops.*Topic:`+topic+`.*TOPIC_AUTHORIZATION_FAILED.*acks=0`, "cluster clients batch_dropped")
		}

		admin.Sluice("acl create --principal User:ops --cluster --operation describe")
		admin.Sluice("acl create --principal User:ops --topic public --operation describe")
		if out := ops.Expect(0, "Topic:public", "cluster clients"); strings.Contains(out, "payroll") {
			t.Errorf("a hidden topic is listed: %s", out)
		}
		ops.Expect(0, "Topic:public", "cluster clients batch_dropped")

		admin.Sluice("config set broker 1 log.retention.bytes=5000")
		admin.Sluice("config set broker log.retention.bytes=9000")
		admin.Await("bytes=5000", "cluster clients setting_ignored -o json")
		if out := ops.Sluice("cluster clients -o json"); strings.Contains(out, "bytes=5000") {
			t.Errorf("a broker's setting is listed without DescribeConfigs: %s", out)
		}
	})
}
