package api

import (
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicelog/sluice/controller/quota"
	"github.com/sluicelog/sluice/kafkaproto"
)

// describeClientQuotas handles key 48, versions 0 and 1 (KIP-546). It lists stored quotas, without resolving defaults.
func (b *Broker) describeClientQuotas(r *Request) {
	req := r.Body.(*kmsg.DescribeClientQuotasRequest)
	if err := checkQuotaFilter(req.Components); err != nil {
		r.Respond(&kmsg.DescribeClientQuotasResponse{ErrorCode: kafkaproto.Code(err), ErrorMessage: kafkaproto.Message(err)})
		return
	}
	resp := &kmsg.DescribeClientQuotasResponse{ErrorMessage: new(""), Entries: []kmsg.DescribeClientQuotasResponseEntry{}}
	for rule := range b.Controller.Image().Quotas() {
		if !matchesQuotaFilter(req, rule.Entity) {
			continue
		}
		entry := appendNew(&resp.Entries)
		for entityType, name := range rule.Entity.Parts() {
			entry.Entity = append(entry.Entity, kmsg.DescribeClientQuotasResponseEntryEntity{Type: entityType, Name: name})
		}
		for kind, limit := range rule.Limits {
			if limit != 0 {
				entry.Values = append(entry.Values, kmsg.DescribeClientQuotasResponseEntryValue{Key: quota.Kind(kind).String(), Value: limit})
			}
		}
	}
	r.Respond(resp)
}

func checkQuotaFilter(components []kmsg.DescribeClientQuotasRequestComponent) error {
	if len(components) == 0 {
		return nil
	}
	var seen quota.Entity
	for _, c := range components {
		part := seen.Part(c.EntityType)
		switch {
		case c.EntityType == "":
			return kafkaproto.Faultf(kerr.InvalidRequest, "The entity type is empty")
		case part == nil:
			return kafkaproto.Faultf(kerr.UnsupportedVersion, "Unknown quota entity type %.80q", c.EntityType)
		case part.IsSet():
			return kafkaproto.Faultf(kerr.InvalidRequest, "Entity type %s appears more than once", c.EntityType)
		case c.MatchType < kmsg.QuotasMatchTypeExact || c.MatchType > kmsg.QuotasMatchTypeAny:
			return kafkaproto.Faultf(kerr.InvalidRequest, "Unknown match type %d", c.MatchType)
		case (c.Match != nil) != (c.MatchType == kmsg.QuotasMatchTypeExact):
			return kafkaproto.Faultf(kerr.InvalidRequest, "An exact match needs a name, and other match types must have none")
		}
		part.Default = true
	}
	return seen.Check()
}

func matchesQuotaFilter(req *kmsg.DescribeClientQuotasRequest, entity quota.Entity) bool {
	var wanted quota.Entity
	for _, c := range req.Components {
		part := *entity.Part(c.EntityType)
		if c.MatchType == kmsg.QuotasMatchTypeAny {
			*wanted.Part(c.EntityType) = part
		} else if wanted.Add(c.EntityType, c.Match) != nil {
			return false
		}
		if !part.IsSet() || part != *wanted.Part(c.EntityType) {
			return false
		}
	}
	return !req.Strict || wanted == entity
}
