package registry

import (
	"errors"
	"maps"
	"slices"
	"strconv"
	"sync/atomic"

	"github.com/sluicelog/sluice/cmd/sluice/broker/features/registry/catalog"
	"github.com/sluicelog/sluice/cmd/sluice/broker/features/registry/changelog"
	"github.com/sluicelog/sluice/cmd/sluice/broker/host"
	"github.com/sluicelog/sluice/cmd/sluice/calls/health"
	"github.com/sluicelog/sluice/controller/meta"
	"github.com/sluicelog/sluice/kafkaproto/clock"
	"github.com/sluicelog/sluice/log/schema/field"
	"github.com/sluicelog/sluice/log/schema/format"
)

// Feature starts before the partitions, whose key indexes need the catalog. Every broker reports all of its metrics.
var Feature = host.Feature{Name: "the schema registry", Phase: host.BeforePartitions, Start: start, Metrics: []host.Family{
	{Name: "sluice_schema_registry_ids", Help: "Schema ids that are bound, including those of permanently deleted schemas."},
	{Name: "sluice_schema_registry_versions", Help: "Live and soft-deleted versions of all subjects."},
	{Name: "sluice_schema_registry_bytes", Help: "Size of the registry, which is limited to 64 MiB."},
	{Name: "sluice_schema_registry_invalid_schemas", Help: "Imported schemas that cannot be parsed."},
	{Name: "sluice_schema_registry_follow_lag_records", Help: "Offsets of the followed topic that are not replayed yet; 0 except on its leader."},
	{Name: "sluice_schema_registry_responses_total", Counter: true, Help: "Responses of the registry's API to admitted requests, by class of status.",
		Labels: []string{"status"}},
}}

// Part is the running Feature.
type Part struct {
	host.Quiet
	API     *Registry
	Catalog *catalog.Catalog
	env     *host.Env
}

func start(env *host.Env) host.Part {
	schemas := catalog.New(env.Controller.Image, env.Controller.Refresh)
	p := &Part{env: env, Catalog: schemas, API: New(Options{
		Image: env.Controller.Image, Submit: env.Controller.SubmitFor, Catalog: schemas, Authorizer: env.Authorizer, Audit: env.Audit,
		Static: env.Config.Static(), Node: env.Controller.NodeID(), Isolated: env.Peers.Isolated, Uses: env.Uses,
		Following: func(img *meta.Image) string { return changelog.Following(img, env.Config) },
		ReadOnly:  env.Config.Static().Get("sluice.http.read.only") == "true",
		UserLimit: env.Config.Layers().BrokerNumber("sluice.schema.registry.user.max.bytes"),
	})}
	host.Find[*Fields](env.Parts).registry.Store(p.API)
	return p
}

// Schemas returns Catalog, for a part that cannot import this package.
func (p *Part) Schemas() *catalog.Catalog { return p.Catalog }

// Collect implements host.Part.
func (p *Part) Collect(sink host.Sink) {
	img := p.env.Controller.Image()
	ids, versions, bytes := img.Schemas().Size()
	invalid := 0
	for range p.Catalog.Invalid(img.Schemas()) {
		invalid++
	}
	sink("sluice_schema_registry_ids", float64(ids))
	sink("sluice_schema_registry_versions", float64(versions))
	sink("sluice_schema_registry_bytes", float64(bytes))
	sink("sluice_schema_registry_invalid_schemas", float64(invalid))
	sink("sluice_schema_registry_follow_lag_records", float64(changelog.Lag(img, p.env.Config, p.env.Engine)))
	for _, class := range []int{2, 4, 5} {
		sink("sluice_schema_registry_responses_total", float64(p.API.Responses(class)), strconv.Itoa(class)+"xx")
	}
}

// Fields is the store's source of schemas. The store opens before the metadata, so the assembly adds this part first.
type Fields struct {
	host.Quiet
	*field.Resolver
	registry atomic.Pointer[Registry]
}

// NewFields returns a source that has no schemas until Feature starts.
func NewFields(c clock.Clock) *Fields {
	f := new(Fields)
	f.Resolver = field.NewResolver(func(topic string, ref field.Ref) (*format.Schema, error) {
		if r := f.registry.Load(); r != nil {
			return r.schemaFor(topic, ref)
		}
		return nil, errStarting
	}, c)
	return f
}

var errStarting = errors.New("the broker is starting")

// Problems implements host.Part.
func (f *Fields) Problems() (all []health.Problem) {
	missing := f.Missing()
	for _, topic := range slices.Sorted(maps.Keys(missing)) {
		all = append(all, health.Problem{
			Kind: "schema_missing", Topics: []string{topic}, Remedy: field.Remedy,
			Text: "field filters wait at, and lookups skip, records with " + missing[topic],
		})
	}
	return all
}
