package upgrade

import "strings"

// firstWithZones is n of the first release 0.n that has racks for leaders and replication through the bucket.
const firstWithZones = 8

// rackOf gives each broker a rack of its own, named after the last number of its address.
func rackOf(host string) string {
	return "zone-" + host[strings.LastIndexByte(host, '.')+1:]
}

func (d *deployment) awaitZonedLeader(broker int) {
	d.Poll("the leader in the preferred rack", func() bool { return d.Leader("zoned") == d.Brokers[broker-1] })
}

func writeZoned(d *deployment) {
	d.Must(d.createTopic("zoned", 1, "sluice.leader.racks=zone-2,zone-3", "sluice.replication.path=bucket"))
	d.awaitZonedLeader(2)
	d.Produce("zoned", 0, 10)
}

func checkZoned(d *deployment) {
	d.Expect(0, ` zone-2,zone-3 +topic`, "config get topic zoned sluice.leader.racks")
	d.Expect(0, ` bucket +topic`, "config get topic zoned sluice.replication.path")
	d.Holds("zoned", 0, 10)
}

func resumeZoned(d *deployment) {
	d.Sluice("topic alter zoned -c sluice.leader.racks=zone-3")
	d.Sluice("partition leader zoned/0 3")
	d.awaitZonedLeader(3)

	d.Produce("zoned", 10, 20)
	d.Holds("zoned", 0, 20)
}
