package meta

import (
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/sluicelog/sluice/controller/config"
	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/kafkaproto/feature"
	"github.com/sluicelog/sluice/log/selector"
)

// checkFilters returns INVALID_CONFIG for a filter or index that a broker of the finalized level could not compile.
func (e *execution) checkFilters(values map[string]string) error {
	for _, name := range []string{"view.filter", "share.filter"} {
		f, err := selector.Compile(values[name])
		if err != nil {
			continue // The setting is absent, or its validator rejects it.
		}
		function := "schema_json"
		if f.FeatureLevel() >= feature.Level6 {
			function = "field"
		}
		if err := e.requireForSetting(f.FeatureLevel(), function+" in "+name); err != nil {
			return err
		}
	}
	if inKey, inValue := indexedFields(values); inKey || inValue {
		return e.requireForSetting(feature.Level6, "field in index.keys")
	}
	return nil
}

func (e *execution) requireForSetting(level feature.Level, what string) error {
	if err := e.image.FeatureLevel().Require(level, what); err != nil {
		return kafkaproto.Faultf(kerr.InvalidConfig, "%s", *kafkaproto.Message(err))
	}
	return nil
}

// ExactFilter reports whether a client has changed a group's share.filter at feature level 7 or later. The author of any
// other filter may rely on the comparisons of release 0.3.
func (i *Image) ExactFilter(group string) bool {
	g, ok := treeGet(i.groups.byID, group)
	return ok && g.exactFilter
}

func (i *Image) exactFilterAfter(r groupConfigRecord) bool {
	filter := r.Config[config.ShareFilterKey]
	if filter == i.GroupConfig(r.Group)[config.ShareFilterKey] {
		return i.ExactFilter(r.Group)
	}
	return filter != "" && i.FeatureLevel() >= feature.Level7 && !slices.Contains(r.Mirrored, config.ShareFilterKey)
}
