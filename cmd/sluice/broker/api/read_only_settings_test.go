package api

import (
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicelog/sluice/controller/acl"
)

func TestRejectedChangeNamesReadOnlySettings(t *testing.T) {
	const value = "31337"
	for setting, named := range map[string]bool{"num.partitions": true, "ssl.keystore.password": false} {
		r := newRig(t, rigOptions{})
		req := kmsg.NewPtrIncrementalAlterConfigsRequest()
		req.Resources = []kmsg.IncrementalAlterConfigsRequestResource{{
			ResourceType: kmsg.ConfigResourceTypeBroker,
			Configs:      []kmsg.IncrementalAlterConfigsRequestResourceConfig{{Name: setting, Value: new(value)}},
		}}
		wantCode(t, setting, ask[*kmsg.IncrementalAlterConfigsResponse](r.dial(), req, 1).Resources[0].ErrorCode, kerr.InvalidRequest)

		all := r.broker.decisions.Visible(7, func(acl.Resource) bool { return true })
		if len(all) != 1 {
			t.Fatalf("%s: decisions %+v", setting, all)
		}
		text := all[0].Reason + all[0].Remedy
		if strings.Contains(text, setting) != named || strings.Contains(text, "configuration file") != named || strings.Contains(text, value) {
			t.Errorf("%s: %+v", setting, all[0])
		}
	}
}
