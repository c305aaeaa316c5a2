package admin

import (
	"github.com/sluicelog/sluice/cmd/sluice/calls/activity"
	"github.com/sluicelog/sluice/replica/engine"
)

func (c *collector) collectAdmission(s *sink) {
	const name = "sluice_writes_slowed_seconds_total"
	slowed := c.Broker.Engine.Slowed()
	s.set(name, slowed.Disk.Seconds(), activity.ByDisk)
	s.set(name, slowed.Replication.Seconds(), activity.ByReplication)
	s.set(name, slowed.CatchUp.Seconds(), activity.ByCatchUp)

	disk, replication := c.Broker.Engine.AdmissionWindows()
	collectWindow(s, disk, activity.ByDisk)
	collectWindow(s, replication, activity.ByReplication)
}

func collectWindow(s *sink, w engine.AdmissionWindow, resource string) {
	s.set("sluice_admission_window_bytes", float64(w.Limit), resource)
	s.set("sluice_admission_window_used_bytes", float64(w.Used), resource)
	s.set("sluice_admission_window_delay_seconds", w.Delay.Seconds(), resource)
}
