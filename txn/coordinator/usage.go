package coordinator

import (
	"slices"

	"github.com/sluicelog/sluice/controller/usage"
)

// purgeMs is the interval at which a shard with charged ids consults Config.PurgeUsers.
const purgeMs = 2000

// purgeIdle removes the charged ids of Config.PurgeUsers that have no transaction in progress.
func (m *Machine) purgeIdle() {
	var users, ids []string
	if m.cfg.PurgeUsers != nil {
		users = m.cfg.PurgeUsers()
	}
	if len(users) > 0 {
		m.charges.Sweep(usage.TransactionalID, func(id usage.Thing, user string) bool {
			if t := m.ids[id.ID]; slices.Contains(users, user) && t.status != Ongoing && !t.status.decided() {
				ids = append(ids, id.ID)
			}
			return false
		})
	}
	slices.Sort(ids)
	for _, id := range ids {
		m.timers.Cancel(&m.ids[id].alarm)
		m.alarmed(m.ids[id])
	}
	m.armPurge()
}

func (m *Machine) armPurge() {
	if m.charges.Len(usage.TransactionalID) > 0 && !m.purge.Armed() {
		m.purge.Fire = (*Machine).purgeIdle
		m.timers.Set(&m.purge, m.now.Steady+purgeMs)
	}
}

// Unloaded frees the charges of the shard. The runtime calls it.
func (m *Machine) Unloaded() { m.charges.Close() }
