package assembly

import (
	"github.com/sluicelog/sluice/cmd/sluice/internal/features/registry"
	"github.com/sluicelog/sluice/cmd/sluice/internal/features/registry/changelog"
	"github.com/sluicelog/sluice/controller/meta"
)

// startRegistry needs open partitions.
func (b *Broker) startRegistry() {
	log := changelog.New(changelog.Options{
		Clock: b.o.Clock, Logger: b.o.Logger.With("component", "schemas"), Config: b.o.Config, Engine: b.Engine,
		Submit: b.Controller.Submit, Refresh: b.API.Schemas.Refresh,
	})
	b.API.Registry = registry.New(registry.Options{
		Image: b.Controller.Image, Submit: b.Controller.Submit, Catalog: b.API.Schemas, Authorizer: b.API.Authorizer, Audit: b.o.Audit,
		Following: func(img *meta.Image) string { return changelog.Following(img, b.o.Config) },
		ReadOnly:  b.o.Config.Static().Get("sluice.http.read.only") == "true",
	})
	b.schemaLog.Store(log)
	b.Controller.Subscribe(log.ImageChanged)
}

func (b *Broker) stopRegistry() {
	if log := b.schemaLog.Swap(nil); log != nil {
		b.closing.Store(new("the schema registry"))
		log.Close()
	}
}

// RegistryNote describes the problems of the schema registry, or returns "".
func (b *Broker) RegistryNote() string {
	if log := b.schemaLog.Load(); log != nil {
		return log.Note()
	}
	return ""
}
