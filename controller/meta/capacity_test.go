package meta

import (
	"fmt"
	"testing"

	"github.com/sluicelog/sluice/controller/quota"
	"github.com/sluicelog/sluice/kafkaproto/capacity"
)

func TestClusterLimitsNameTheirLargestUser(t *testing.T) {
	img := *newMachine(t, nil).image
	fill := func(limit int, record func(n int) Record) {
		for n := range limit * 4 / 5 {
			if err := record(n).apply(&img); err != nil {
				t.Fatal(err)
			}
		}
	}
	name := func(n int) string {
		if n%4 == 0 {
			return fmt.Sprint("app-", n)
		}
		return fmt.Sprint("ci-run-", n)
	}

	for n := range maxScramUsers * 4 / 5 {
		img.credentials.scram = treeSet(img.credentials.scram, name(n), []ScramCredential{{User: name(n)}})
	}
	fill(maxSubscriptions, func(n int) Record {
		return clientMetricsRecord{Name: name(n), Config: map[string]string{"metrics": "*"}}
	})
	fill(maxQuotaEntities, func(n int) Record {
		entity := quota.Entity{ClientID: quota.Name{Text: name(n)}}
		if n%4 == 0 {
			entity.User.Text = "alice"
		}
		return quotaRecord{Entity: entity, Values: map[string]string{"producer_byte_rate": "1"}}
	})
	for n, owner := range []string{"User:alice", "User:bob", "User:bob"} {
		img.mirrors.byName = treeSet(img.mirrors.byName, name(n), &Mirror{Name: name(n), Owner: owner})
	}

	got := make(map[capacity.Limit]capacity.Use)
	img.Capacity(0, 0, 0, func(use capacity.Use) { got[use.Limit] = use })
	for limit, want := range map[capacity.Limit]capacity.Use{
		capacity.ScramUsers:    {Prefix: "ci"},
		capacity.Subscriptions: {Prefix: "ci"},
		capacity.Quotas:        {Prefix: "ci", User: "alice"},
		capacity.Mirrors:       {User: "User:bob"},
	} {
		if use := got[limit]; use.User != want.User || use.Prefix != want.Prefix {
			t.Errorf("%s: %+v, want user %q and prefix %q", limit, use, want.User, want.Prefix)
		}
	}
}
