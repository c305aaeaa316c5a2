package meta

import (
	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/log/selector"
)

// checkFilters returns INVALID_CONFIG for a filter that a broker of the finalized level could not compile.
func (e *execution) checkFilters(values map[string]string) error {
	for _, name := range []string{"view.filter", "share.filter"} {
		f, err := selector.Compile(values[name])
		if err != nil {
			continue // The setting is absent, or its validator rejects it.
		}
		if err := e.image.FeatureLevel().Require(f.FeatureLevel(), "schema_json in "+name); err != nil {
			return kafkaproto.Faultf(kerr.InvalidConfig, "%s", *kafkaproto.Message(err))
		}
	}
	return nil
}
