package settings

import (
	"cmp"
	"context"
	"fmt"
	"slices"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicelog/sluice/cmd/sluice/ops"
	"github.com/sluicelog/sluice/cmd/sluice/ops/roundtrip"
	"github.com/sluicelog/sluice/controller/config"
)

// markOverridden fills in OverriddenBy for the settings of one broker.
func markOverridden(all []Setting) {
	lookup := func(name string) (string, bool) {
		i := slices.IndexFunc(all, func(s Setting) bool { return s.Name == name })
		if i < 0 || all[i].Value == nil || all[i].Source == "default" {
			return "", false
		}
		return *all[i].Value, true
	}

	for i, s := range all {
		if key, known := config.BrokerKey(s.Name); known && s.Value != nil {
			all[i].OverriddenBy = key.OverriddenBy(*s.Value, lookup)
		}
	}
}

// commonSettings returns the settings that have one value on all brokers, and marks those that any broker overrides.
func commonSettings(ids []int32, byBroker [][]Setting) []Setting {
	common := []Setting{}
	if len(byBroker) == 0 {
		return common
	}

	text := func(s Setting) string { return *cmp.Or(s.Value, new("")) }
	for _, s := range byBroker[len(byBroker)-1] {
		shared := true
		for i, own := range byBroker {
			at, found := slices.BinarySearchFunc(own, s.Name, func(o Setting, name string) int { return cmp.Compare(o.Name, name) })
			if !found || text(own[at]) != text(s) {
				shared = false
			} else if by := own[at].OverriddenBy; by != "" {
				s.OverriddenBy = by
				s.OverriddenOn = append(s.OverriddenOn, ids[i])
			}
		}

		if len(s.OverriddenOn) == len(ids) {
			s.OverriddenOn = nil
		}
		if shared {
			common = append(common, s)
		}
	}
	return common
}

// Hidden returns the different values that the same key has in weaker layers of a broker, apart from its default.
func (s Setting) Hidden() (hidden []kadm.ConfigSynonym) {
	for _, layer := range s.Synonyms {
		weaker := SourceName(layer.Source) != s.Source && layer.Source != kmsg.ConfigSourceDefaultConfig
		if layer.Key == s.Name && weaker && layer.Value != nil && s.Value != nil && *layer.Value != *s.Value {
			hidden = append(hidden, layer)
		}
	}
	return hidden
}

// Outranked returns a warning for each broker whose own dynamic value overrides a cluster default among the changes.
// If the brokers do not respond promptly, only their logs warn.
func Outranked(ctx context.Context, c *ops.Client, r Resource, changes []kadm.AlterConfig) (warnings []string) {
	changes = slices.DeleteFunc(slices.Clone(changes), func(change kadm.AlterConfig) bool { return change.Op == kadm.DeleteConfig })
	if r != Broker(-1) || len(changes) == 0 {
		return nil
	}

	ctx, cancel := ops.Optional(ctx)
	defer cancel()
	ids, err := findBrokers(ctx, c, -1)
	if err != nil {
		return nil
	}

	found, _ := roundtrip.Map(ctx, ids, func(ctx context.Context, id int32) ([]kadm.Config, error) {
		own, _ := Broker(id).only(c.Admin.DescribeBrokerConfigs(ctx, id)) // The other brokers may still respond.
		return own, nil
	})
	for i, own := range found {
		for _, entry := range own {
			differs := func(change kadm.AlterConfig) bool {
				return change.Name == entry.Key && change.Value != nil && *change.Value != entry.MaybeValue()
			}
			if entry.Source == kmsg.ConfigSourceDynamicBrokerConfig && slices.ContainsFunc(changes, differs) {
				remedy := c.Style.Command(fmt.Sprintf("to remove that, run: sluice config set broker %d --unset %s", ids[i], entry.Key))
				warnings = append(warnings, fmt.Sprintf("broker %d keeps its own value of %s%s", ids[i], entry.Key, remedy))
			}
		}
	}
	return warnings
}
