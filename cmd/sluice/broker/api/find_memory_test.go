package api

import (
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicelog/sluice/controller/acl"
	records "github.com/sluicelog/sluice/kafkaproto/ask"
)

func TestLookupInViewNamesSourceOnlyWithDescribe(t *testing.T) {
	r := authorizerRig(t, true)
	r.create("payroll", 1)
	c := r.dial()
	create := &kmsg.CreateTopicsRequest{TimeoutMillis: 10_000, Topics: []kmsg.CreateTopicsRequestTopic{{
		Topic: "v", NumPartitions: -1, ReplicationFactor: -1, Configs: []kmsg.CreateTopicsRequestTopicConfig{
			{Name: "view.source", Value: new("payroll")}, {Name: "view.filter", Value: new("key = 'k'")},
		},
	}}}
	wantCode(t, "create the view", ask[*kmsg.CreateTopicsResponse](c, create, 5).Topics[0].ErrorCode, nil)
	for _, mayDescribe := range []bool{true, false} {
		if !mayDescribe {
			other := anonymousACL(acl.Read, acl.Topic("payroll"))
			other.Principal = "User:other"
			r.addACLs(other)
		}
		resp := ask[*records.Response](c, &records.Request{Query: records.Query{Topic: "v", Value: []byte("k")}}, 0)
		if resp.ErrorCode != kerr.InvalidRequest.Code || strings.Contains(*resp.ErrorMessage, "payroll") != mayDescribe {
			t.Errorf("with Describe %v: error %d, %s", mayDescribe, resp.ErrorCode, *resp.ErrorMessage)
		}
	}
}
