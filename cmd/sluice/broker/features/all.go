package features

import (
	"github.com/sluicelog/sluice/cmd/sluice/broker/features/acked"
	"github.com/sluicelog/sluice/cmd/sluice/broker/features/erasure"
	"github.com/sluicelog/sluice/cmd/sluice/broker/features/heal"
	"github.com/sluicelog/sluice/cmd/sluice/broker/features/mirror"
	"github.com/sluicelog/sluice/cmd/sluice/broker/features/objects"
	"github.com/sluicelog/sluice/cmd/sluice/broker/features/positions"
	"github.com/sluicelog/sluice/cmd/sluice/broker/features/registry"
	"github.com/sluicelog/sluice/cmd/sluice/broker/features/registry/changelog"
	"github.com/sluicelog/sluice/cmd/sluice/broker/features/removals"
	"github.com/sluicelog/sluice/cmd/sluice/broker/features/upkeep"
	"github.com/sluicelog/sluice/cmd/sluice/broker/features/volumes"
	"github.com/sluicelog/sluice/cmd/sluice/broker/host"
)

// All lists the features in the order in which they start and subscribe to the metadata. They stop in reverse order.
var All = []host.Feature{
	objects.Uploads,
	objects.Transit,
	heal.Feature,
	registry.Feature,
	acked.Feature,
	positions.Feature,
	changelog.Feature,
	mirror.Feature,
	objects.Backups,
	erasure.Feature,
	removals.Feature,
	volumes.Feature,
	upkeep.Jobs,
	upkeep.Limits,
}
