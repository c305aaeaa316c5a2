package admin

import "github.com/sluicelog/sluice/cmd/sluice/internal/ext/activity"

func (c *collector) collectAdmission(s *sink) {
	const name = "sluice_writes_slowed_seconds_total"
	slowed := c.Broker.Engine.Slowed()
	s.set(name, slowed.Disk.Seconds(), activity.ByDisk)
	s.set(name, slowed.Replication.Seconds(), activity.ByReplication)
	s.set(name, slowed.CatchUp.Seconds(), activity.ByCatchUp)
}
