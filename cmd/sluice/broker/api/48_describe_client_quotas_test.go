package api

import (
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicelog/sluice/controller/quota"
)

func TestDescribeQuotasMatchesAnySpellingOfAnAddress(t *testing.T) {
	r := newRig(t, rigOptions{})
	r.alterQuotas(quotaEntry("ip", new("0:0:0:0:0:0:0:1"), quota.Connections, 5), quotaEntry("ip", nil, quota.Connections, 7))
	req := &kmsg.DescribeClientQuotasRequest{Components: []kmsg.DescribeClientQuotasRequestComponent{{EntityType: "ip", Match: new("0::1")}}}
	got := ask[*kmsg.DescribeClientQuotasResponse](r.dial(), req, 0).Entries
	if len(got) != 1 || *got[0].Entity[0].Name != "::1" || got[0].Values[0].Value != 5 {
		t.Errorf("got %+v", got)
	}
}
