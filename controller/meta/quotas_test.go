package meta

import (
	"reflect"
	"slices"
	"strconv"
	"testing"

	"github.com/sluicelog/sluice/controller/config"
	"github.com/sluicelog/sluice/controller/quota"
)

func produceQuota(entity quota.Entity, value *string) AlterQuotas {
	return AlterQuotas{Changes: []QuotaChange{{entity, []ConfigValue{{Name: quota.Produce.String(), Value: value}}}}}
}

func TestQuotaPrecedence(t *testing.T) {
	user, id, all := quota.Name{Text: "alice"}, quota.Name{Text: "app"}, quota.Name{Default: true}
	order := []quota.Entity{
		{User: user, ClientID: id}, {User: user, ClientID: all}, {User: user},
		{User: all, ClientID: id}, {User: all, ClientID: all}, {User: all},
		{ClientID: id}, {ClientID: all},
	}
	m := newMachine(t, nil)
	m.fails(t, produceQuota(order[0], new("1")), "UNSUPPORTED_VERSION")
	m.do(t, setLevel(5, FeatureUpgrade))
	for _, entity := range order {
		m.do(t, produceQuota(entity, new("1")))
	}
	for _, want := range order {
		if got := quota.Resolve(m.image, order[0]); got[quota.Produce].Entity != want || got[quota.Fetch] != nil {
			t.Errorf("%s applies, want %s", got[quota.Produce].Entity, want)
		}
		m.do(t, produceQuota(want, nil))
	}
	if m.image.HasQuotas() {
		t.Error("quotas remain after all were removed")
	}
}

func TestSnapshotKeepsQuotasSubscriptionsAndAuthors(t *testing.T) {
	m := newMachine(t, nil)
	m.do(t, setLevel(5, FeatureUpgrade))
	m.do(t, produceQuota(quota.Entity{User: quota.Name{Default: true}}, new("9223372036854775807")))
	author := &Author{Principal: "User:alice", Host: "::1"}
	resources := []AlterResource{
		{Type: ResourceGroup, Name: "g", Ops: []AlterOp{{Name: config.DeadLetterTopicKey, Value: new("dlq.g")}}, DeadLetterAuthor: author},
	}
	for i := range maxSubscriptions + 1 {
		resources = append(resources, AlterResource{Type: resourceClientMetrics, Name: strconv.Itoa(i), Ops: []AlterOp{{Name: "metrics", Value: new("*")}}})
	}
	m.do(t, AlterConfigs{Resources: resources})
	m.do(t, AlterConfigs{Resources: []AlterResource{{Type: ResourceGroup, Name: "g", Ops: []AlterOp{{Name: "share.delivery.count.limit", Value: new("3")}}}}})
	loaded, err := Load(m.image.Snapshot())
	if err != nil {
		t.Fatal(err)
	}
	if got := slices.Collect(loaded.Quotas()); len(got) != 1 || !reflect.DeepEqual(got, slices.Collect(m.image.Quotas())) {
		t.Errorf("quotas: %v", got)
	}
	if n := len(loaded.ClientMetricsNames()); n != maxSubscriptions || !reflect.DeepEqual(loaded.DeadLetterAuthor("g"), author) {
		t.Errorf("%d subscriptions, author %v", n, loaded.DeadLetterAuthor("g"))
	}
}
