package admin

import (
	"strconv"

	"github.com/sluicelog/sluice/cmd/sluice/internal/features/registry/changelog"
)

func (c *collector) collectSchemas(s *sink) {
	b := c.Broker
	if b.Registry == nil {
		return
	}
	img := b.Controller.Image()
	ids, versions, bytes := img.Schemas().Size()
	invalid := 0
	for d := range img.Schemas().Invalid() {
		if !img.Schemas().Hidden(d) {
			invalid++
		}
	}
	s.set("sluice_schema_registry_ids", float64(ids))
	s.set("sluice_schema_registry_versions", float64(versions))
	s.set("sluice_schema_registry_bytes", float64(bytes))
	s.set("sluice_schema_registry_invalid_schemas", float64(invalid))
	s.set("sluice_schema_registry_follow_lag_records", float64(changelog.Lag(img, b.Config, b.Engine)))
	for _, class := range []int{2, 4, 5} {
		s.set("sluice_schema_registry_responses_total", float64(b.Registry.Responses(class)), strconv.Itoa(class)+"xx")
	}
}
