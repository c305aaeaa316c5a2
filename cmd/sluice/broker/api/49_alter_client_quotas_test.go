package api

import (
	"math"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicelog/sluice/controller/quota"
)

func quotaEntry(entityType string, name *string, kind quota.Kind, value float64) kmsg.AlterClientQuotasRequestEntry {
	return kmsg.AlterClientQuotasRequestEntry{
		Entity: []kmsg.AlterClientQuotasRequestEntryEntity{{Type: entityType, Name: name}},
		Ops:    []kmsg.AlterClientQuotasRequestEntryOp{{Key: kind.String(), Value: value}},
	}
}

func (r *rig) alterQuotas(entries ...kmsg.AlterClientQuotasRequestEntry) []kmsg.AlterClientQuotasResponseEntry {
	return ask[*kmsg.AlterClientQuotasResponse](r.dial(), &kmsg.AlterClientQuotasRequest{Entries: entries}, 1).Entries
}

func TestInvalidQuotaEntriesChangeNothing(t *testing.T) {
	r := newRig(t, rigOptions{})
	partlyValid := quotaEntry("user", new("a"), quota.Produce, 1)
	partlyValid.Ops = append(partlyValid.Ops, kmsg.AlterClientQuotasRequestEntryOp{Key: "other", Value: 1})
	results := r.alterQuotas(partlyValid,
		quotaEntry("user", new("b"), quota.RequestTime, math.NaN()),
		quotaEntry("user", new("c"), quota.Mutations, math.Inf(1)),
		quotaEntry("user", new("\xff"), quota.Produce, 1),
		quotaEntry("user", new(strings.Repeat("x", quota.MaxNameBytes+1)), quota.Produce, 1),
		quotaEntry("ip", new("localhost"), quota.Connections, 1),
		quotaEntry("user", new("valid"), quota.Produce, 1))
	for _, result := range results[:6] {
		wantCode(t, *result.Entity[0].Name, result.ErrorCode, kerr.InvalidRequest)
	}
	wantCode(t, "valid", results[6].ErrorCode, nil)
	if all := ask[*kmsg.DescribeClientQuotasResponse](r.dial(), &kmsg.DescribeClientQuotasRequest{}, 1).Entries; len(all) != 1 {
		t.Errorf("stored %+v", all)
	}
}
