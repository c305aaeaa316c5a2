package activity

import (
	"cmp"
	"slices"
)

// Client identifies the connections of one application on all brokers. Quotas do not distinguish them further.
type Client struct {
	Principal string `json:"principal,omitempty"`
	ClientID  string `json:"client_id"`
	Host      string `json:"host"`
}

// Throttle is a client whose fetches have recently spent most of their time waiting for a quota.
type Throttle struct {
	Client
	Group string `json:"group"`
	// Quota is consumer_byte_rate or request_percentage.
	Quota string `json:"quota"`
	// Entity and Limit are those of the quota's rule. Like Principal, they need Describe on the cluster; see also HideQuotaRules.
	Entity string  `json:"entity,omitempty"`
	Limit  float64 `json:"limit,omitempty"`
}

// HideQuotaRules is for a user without DescribeConfigs on the cluster, which DescribeClientQuotas requires.
func (r *Report) HideQuotaRules() {
	for i := range r.Throttles {
		r.Throttles[i].Entity = ""
		r.Throttles[i].Limit = 0
	}
}

// KeepGroupThrottles reduces Throttles to those of GroupClients, once the reports of all brokers are added. A group's
// coordinator knows its clients, but the leaders of its partitions throttle them.
func (r *Report) KeepGroupThrottles() {
	inGroup := make(map[Client]bool, len(r.GroupClients))
	for _, c := range r.GroupClients {
		inGroup[c] = true
	}
	r.GroupClients = nil

	r.Throttles = slices.DeleteFunc(r.Throttles, func(t Throttle) bool { return !inGroup[t.Client] })
	slices.SortFunc(r.Throttles, func(a, b Throttle) int {
		return cmp.Or(cmp.Compare(a.Quota, b.Quota), cmp.Compare(a.Entity, b.Entity), cmp.Compare(a.ClientID, b.ClientID),
			cmp.Compare(a.Host, b.Host), cmp.Compare(a.Principal, b.Principal))
	})
	r.Throttles = slices.Compact(r.Throttles)
}
