package meta

import (
	"iter"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/sluicelog/sluice/controller/quota"
	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/kafkaproto/feature"
)

const maxQuotaEntities = 50_000

// AlterQuotas changes client quotas. Each change is atomic. Its result is QuotasAltered.
type AlterQuotas struct {
	Changes      []QuotaChange
	ValidateOnly bool
}

// QuotaChange sets the quotas of an entity to decimal values. A nil value removes the quota.
type QuotaChange struct {
	Entity quota.Entity
	Values []ConfigValue
}

// QuotasAltered has one row per change, in request order.
type QuotasAltered struct{ Changes []struct{ Err error } }

func (AlterQuotas) command()  {}
func (QuotasAltered) result() {}

type quotaRules = tree[quota.Entity, *quota.Rule]

// HasQuotas reports whether any client quota is set.
func (i *Image) HasQuotas() bool { return treeLen(i.quotas) > 0 }

// Quota implements quota.Store.
func (i *Image) Quota(e quota.Entity) *quota.Rule {
	rule, _ := treeGet(i.quotas, e)
	return rule
}

// Quotas yields all rules, ordered by entity.
func (i *Image) Quotas() iter.Seq[*quota.Rule] { return treeAll(i.quotas) }

// quotaRecord replaces all quotas of an entity. Without values it removes the entity.
type quotaRecord struct {
	Entity quota.Entity      `json:"entity"`
	Values map[string]string `json:"values,omitempty"`
}

func (quotaRecord) form() (string, int) { return "CLIENT_QUOTA_RECORD", 0 }

func (r quotaRecord) apply(i *Image) error {
	if err := r.Entity.Check(); err != nil {
		return err
	}
	rule := &quota.Rule{Entity: r.Entity}
	for key, value := range r.Values {
		if err := rule.Limits.Set(r.Entity, key, &value); err != nil {
			return err
		}
	}
	if len(r.Values) == 0 {
		i.quotas = treeDelete(i.quotas, r.Entity)
	} else {
		i.quotas = treeSet(i.quotas, r.Entity, rule)
	}
	return nil
}

func (e *execution) alterQuotas(c AlterQuotas) (Result, error) {
	if err := e.image.FeatureLevel().Require(feature.Level5, "Setting client quotas"); err != nil {
		return nil, err
	}
	copies := make(map[quota.Entity]int)
	for _, change := range c.Changes {
		copies[change.Entity]++
	}
	res := QuotasAltered{Changes: make([]struct{ Err error }, len(c.Changes))}
	entities := treeLen(e.image.quotas)
	for n, change := range c.Changes {
		var old quota.Limits
		rule := e.image.Quota(change.Entity)
		if rule != nil {
			old = rule.Limits
		}
		next, err := change.applyTo(old)
		switch {
		case copies[change.Entity] > 1:
			err = kafkaproto.Faultf(kerr.InvalidRequest, "Entity %s appears more than once", change.Entity)
		case err != nil || next == old:
		case rule == nil && entities >= maxQuotaEntities:
			err = kafkaproto.Faultf(kerr.PolicyViolation, "The cluster has the maximum of %d quota entities", maxQuotaEntities)
		default:
			if rule == nil {
				entities++
			}
			if !c.ValidateOnly {
				e.emit(quotaRecord{Entity: change.Entity, Values: next.Values()})
			}
		}
		res.Changes[n].Err = err
	}
	return res, nil
}

func (c QuotaChange) applyTo(limits quota.Limits) (quota.Limits, error) {
	if err := c.Entity.Check(); err != nil {
		return limits, err
	}
	seen := make(map[string]bool)
	for _, v := range c.Values {
		if seen[v.Name] {
			return limits, kafkaproto.Faultf(kerr.InvalidRequest, "Quota %.80q appears more than once", v.Name)
		}
		seen[v.Name] = true
		if err := limits.Set(c.Entity, v.Name, v.Value); err != nil {
			return limits, err
		}
	}
	return limits, nil
}
