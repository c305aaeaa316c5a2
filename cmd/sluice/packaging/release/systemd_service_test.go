//go:build linux

package main

import (
	"strings"
	"testing"
)

// TestMachinesRunTheArchive installs the archive as docs/start/install.md says, and checks how its unit handles each way in
// which a broker can fail. The packages have the same unit.
func TestMachinesRunTheArchive(t *testing.T) {
	t.Parallel()
	archive := artifact(t, ".tar.gz")
	install := readPage(t, "start/install.md")
	m := newMachines(t, "a")[0]
	m.put(archive)
	m.run(install.line("tar -xzf"))
	m.run(install.block("useradd"))
	m.run(install.line("systemctl enable"))

	packaged := read(t, checkout.asset("linux/sluice.service"))
	contains(t, read(t, m.root+"/etc/systemd/system/sluice.service"), replace(t, packaged, "/usr/bin/sluice", "/usr/local/bin/sluice"))
	contains(t, m.run(install.span("cluster health")), install.span("healthy: "))
	m.run("sluice topic create orders; echo first | sluice produce orders")

	for _, c := range []struct {
		name     string
		settings string // added to the archive's
		check    func(*testing.T, *machine)
	}{
		{name: "reload", check: survivesReload},
		{name: "panic", check: restartsAfterPanic},
		{name: "journal", settings: "no.such.setting=1", check: logsPriorities},
		{name: "wrong setting", settings: "num.partitions=three", check: staysFailed("num.partitions")},
		{name: "private tmp", settings: "log.dirs=/tmp/kraft-combined-logs", check: staysFailed("/tmp/kraft-combined-logs")},
		{name: "private var tmp", settings: "sluice.wal.dir=/var/tmp/wal", check: staysFailed("/var/tmp/wal")},
		{name: "read-only directory", settings: "log.dirs=/srv/data", check: refusesToStart("ReadWritePaths=")},
		{name: "late name and address", settings: "listeners=PLAINTEXT://late:9092", check: waitsForAddress},
	} {
		t.Run(c.name, func(t *testing.T) {
			m := *m
			m.t = t
			m.run("sudo systemctl stop sluice; sudo systemctl reset-failed")
			m.configureArchive(c.settings)
			c.check(t, &m)
		})
	}

	m.configureArchive("")
	m.run("sudo systemctl restart sluice")
	contains(t, m.run("sluice consume orders -e --timeout 1m"), "first")
}

func (m *machine) configureArchive(settings string) {
	m.writeFile(configFile, read(m.t, m.root+"/usr/local/share/sluice/server.properties")+settings)
}

func survivesReload(t *testing.T, m *machine) {
	m.run("sudo systemctl start sluice")
	process := "MainPID=" + m.property("MainPID")

	m.run("sudo systemctl reload sluice")
	m.run("sluice topic create reloaded; echo first | sluice produce reloaded")
	m.expect(process, "ActiveState=active")
}

// restartsAfterPanic sends SIGQUIT, on which the Go runtime ends the process as it does after a panic.
func restartsAfterPanic(t *testing.T, m *machine) {
	m.run("sudo systemctl start sluice")
	m.run("grep -E '^Max core file size +1 +1 ' /proc/" + m.property("MainPID") + "/limits") // Only this limit stops a piped dump.

	m.run("sudo systemctl kill --signal QUIT sluice")
	m.await("systemctl show sluice --property NRestarts | grep -x NRestarts=1")
	m.await("systemctl is-active sluice")
}

func logsPriorities(t *testing.T, m *machine) {
	m.run("sudo systemctl start sluice")
	warnings := "sudo " + readPage(t, "operate/monitor.md").span("journalctl")
	m.await(warnings + " | grep no.such.setting")

	if log := m.run(warnings); strings.Contains(log, `"level":"INFO"`) {
		t.Errorf("the warnings include other lines:\n%s", log)
	}
}

// refusesToStart returns a check that the start fails, and that the unit's status shows the cause.
func refusesToStart(cause string) func(*testing.T, *machine) {
	return func(t *testing.T, m *machine) {
		if _, err := m.try("sudo systemctl start sluice"); err == nil {
			t.Fatal("the broker has started")
		}
		m.await("systemctl status --full sluice | grep Status: | grep -F " + cause)
	}
}

func staysFailed(cause string) func(*testing.T, *machine) {
	return func(t *testing.T, m *machine) {
		refusesToStart(cause)(t, m)
		m.expect("ActiveState=failed", "ExecMainStatus=2", "NRestarts=0")
	}
}

func waitsForAddress(t *testing.T, m *machine) {
	address := machineAddress(100)
	m.run("sudo systemctl start --no-block sluice")
	m.awaitRestarts(6) // By default, systemd can give up after five starts.

	m.run("echo " + address + " late | sudo tee -a /etc/hosts")
	m.awaitRestarts(2)

	m.run("sudo ip address add " + address + "/24 dev host0")
	m.await("systemctl is-active sluice")
	m.run("sluice -b late:9092 cluster health")
}
