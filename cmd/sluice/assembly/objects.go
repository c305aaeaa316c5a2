package assembly

import (
	"github.com/sluicelog/sluice/cmd/sluice/internal/features/objects/ownership"
	"github.com/sluicelog/sluice/cmd/sluice/internal/features/objects/tiering"
	"github.com/sluicelog/sluice/log/remote"
)

// Tiering returns the uploader. It is nil, which is usable, before Start.
func (b *Broker) Tiering() *tiering.Service { return b.objects.Uploader.Load() }

// RemoteReader returns nil without object storage and before Recover.
func (b *Broker) RemoteReader() *remote.Reader { return b.objects.Reader }

// Ownership returns nil without object storage, and before Start.
func (b *Broker) Ownership() *ownership.Service { return b.objects.Ownership.Load() }

// BackupNote describes a running restore or failing backups, or returns "".
func (b *Broker) BackupNote() string { return b.objects.Backups.Load().Note() }
