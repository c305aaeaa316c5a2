package share

import (
	"slices"
	"strings"

	"github.com/sluicelog/sluice/controller/config"
	"github.com/sluicelog/sluice/controller/meta"
	"github.com/sluicelog/sluice/log/gate"
)

// settingsUnconfirmed must be called before the settings are read, because those change before they are confirmed. The
// gate learns of a confirmation before the image does.
func (p *partition) settingsUnconfirmed() bool {
	return p.rules.GroupFilter != "" && (p.s.o.Image().SettingsUnconfirmed() || !p.log.Log().Gate().Allows(gate.Rule(config.ShareFilterKey)))
}

// holdFilter stops the scan while lost metadata may have brought back an old filter, if acked retention would delete the
// records that it skips.
func (p *partition) holdFilter(unconfirmed bool, t *meta.Topic) {
	held := unconfirmed && deletesFinished(t, p.key.Group)
	if held && !p.stall.filterHeld {
		p.warn("the share group receives no new records, because a recovery may have undone a change to its share.filter; " +
			"check the settings, then run `sluice cluster confirm-settings`")
	}
	p.stall.filterHeld = held
}

// deletesFinished reports whether a topic's acked retention waits for a group.
func deletesFinished(t *meta.Topic, group string) bool {
	return t.HasAckedRetention() && slices.Contains(strings.Split(t.Config[config.AckedGroupsKey], ","), group)
}
