//go:build linux

package main

import (
	"strings"
	"testing"
)

const (
	// A container has no block devices, so a volume is a bind mount of the directory disk.
	disk       = "/srv/disk"
	mountPoint = "/mnt/sluice"
	dropIn     = "/etc/systemd/system/sluice.service.d/override.conf"

	// The mount waits for attach.service, which waits for a file that a reboot removes.
	fstabEntry = disk + " " + mountPoint + " none bind,nofail,x-systemd.requires=attach.service 0 0"
	attach     = "sudo touch /run/attached"
	attachUnit = `[Unit]
DefaultDependencies=no
[Service]
Type=oneshot
RemainAfterExit=yes
ExecStart=/bin/sh -c 'until test -e /run/attached; do sleep 0.2; done'`
)

// TestMachinesWithLateVolumes crashes all machines while their write-ahead logs have the only copies of records. Each time,
// the machines boot without their volumes, and with one safeguard fewer.
func TestMachinesWithLateVolumes(t *testing.T) {
	t.Parallel()
	s := newSite(t, artifact(t, ".deb"))
	s.start(1, 2, 3)
	s.createTopic()
	s.ledger.write()
	s.moveToVolumes()

	const nothingWritten = `test -z "$(sudo ls -A ` + mountPoint + `)"`
	s.crashWithoutVolumes()
	for _, m := range s.brokers {
		m.await("systemctl is-active multi-user.target && systemctl is-active network-online.target")
		m.expect("ActiveState=inactive", "ExecMainPID=0")
	}
	s.runAll(attach)
	s.awaitHealth()
	s.ledger.verify("late volumes with RequiresMountsFor")

	s.runAll("sudo sed -i /RequiresMountsFor/d " + dropIn)
	s.crashWithoutVolumes()
	for _, m := range s.brokers {
		m.awaitRestarts(1)
		m.run(nothingWritten)
		m.await("sudo journalctl --boot --identifier sluice | grep /etc/fstab")
	}
	s.runAll(attach)
	s.awaitHealth()
	s.ledger.verify("late volumes that only /etc/fstab lists")

	// Nothing announces these volumes, so the brokers form an empty cluster, and the volumes are mounted over it.
	s.runAll("sudo truncate -s 0 /etc/fstab")
	s.crashWithoutVolumes()
	s.awaitHealth()
	s.runAll("sudo mount --bind " + disk + " " + mountPoint)
	s.brokers[0].await("sluice topic describe orders")
	s.awaitHealth()
	s.ledger.verify("volumes that were mounted over running brokers")

	s.runAll("sudo systemctl stop sluice")
	s.runAll("sudo systemctl start --no-block sluice")
	s.awaitHealth()
	s.ledger.verify("a restart on those volumes")
}

// moveToVolumes follows "Data directory" and "Move the data directory to a bigger disk" in docs/operate/deploy.md.
func (s *site) moveToVolumes() {
	chown := s.deploy.span("chown")
	s.runAll("sudo systemctl stop sluice")
	for _, m := range s.brokers {
		m.run("sudo mkdir " + disk + " " + mountPoint)
		m.run(chown) // In the worst case, the broker can also write to the bare mount point.
		m.writeFile("/etc/systemd/system/attach.service", attachUnit)
		m.writeFile("/etc/fstab", fstabEntry)
		m.writeFile(dropIn, s.deploy.block("RequiresMountsFor="))

		m.run(strings.Join([]string{
			attach,
			"sudo systemctl daemon-reload",
			"sudo systemctl start " + mountPoint,
			chown,
			"sudo cp -a " + dataDir + "/. " + mountPoint,
			"sudo sed -i s," + dataDir + "," + mountPoint + ", " + configFile,
			"sudo systemctl start --no-block sluice",
		}, "\n"))
	}
	s.awaitHealth()
}

func (s *site) crashWithoutVolumes() {
	s.ledger.write()
	s.each((*machine).crash)
	s.each((*machine).boot)
}
