package assembly

import "github.com/sluicelog/sluice/cmd/sluice/broker/features/objects/tiering"

// Tiering returns the uploader. It is nil, which is usable, before Start.
func (b *Broker) Tiering() *tiering.Service { return b.objects.Uploader.Load() }
