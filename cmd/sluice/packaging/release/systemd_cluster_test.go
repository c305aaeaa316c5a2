//go:build linux

package main

import (
	"fmt"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
)

// site is the three machines of docs/operate/deploy.md, and a client's machine.
type site struct {
	t       *testing.T
	brokers []*machine
	ledger  *ledger

	install, deploy page
}

// newSite installs a package on three machines, and gives them a peer secret.
func newSite(t *testing.T, deb string) *site {
	machines := newMachines(t, "a", "b", "c", "client")
	s := &site{
		t: t, brokers: machines[:3], ledger: &ledger{client: machines[3]},
		install: readPage(t, "start/install.md"), deploy: readPage(t, "operate/deploy.md"),
	}
	s.installPackage(deb, s.install.line("apt install"))

	s.brokers[0].run(s.deploy.span("> peer.secret"))
	s.share(s.brokers[0], "peer.secret")
	return s
}

func (s *site) installPackage(deb, command string) {
	for _, m := range s.brokers {
		m.put(deb)
		m.run(command)
		m.run("rm ./*.deb")
	}
}

// share copies files from one machine's home to the others.
func (s *site) share(from *machine, names ...string) {
	for _, m := range s.brokers {
		for _, name := range names {
			if m != from {
				m.put(from.home(name))
			}
		}
	}
}

// start configures and starts the brokers with the given ids.
func (s *site) start(ids ...int) {
	for _, id := range ids {
		m := s.brokers[id-1]
		m.run(replace(s.t, s.deploy.block("id=1 host=a"), "id=1 host=a", fmt.Sprintf("id=%d host=%s", id, m.name)))
	}
}

func (s *site) awaitHealth() {
	s.t.Helper()
	s.brokers[0].run(s.deploy.span("cluster wait --nodes 3"))
}

func (s *site) createTopic() {
	s.awaitHealth()
	s.brokers[0].run("sluice topic create orders -p 6 --timeout 1m")
	s.awaitHealth()
}

func (s *site) each(action func(*machine)) {
	for _, m := range s.brokers {
		action(m)
	}
}

// runAll runs a script on each broker's machine.
func (s *site) runAll(script string) {
	s.t.Helper()
	for _, m := range s.brokers {
		m.run(script)
	}
}

func TestMachinesFollowTheManual(t *testing.T) {
	t.Parallel()
	s := newSite(t, artifact(t, ".deb"))
	a, b := s.brokers[0], s.brokers[1]

	s.start(1)
	waitsForPeers(t, a)
	s.start(2, 3)
	s.createTopic()
	a.await("systemctl is-active application")
	followChecklist(t, a)
	contains(t, a.run("sudo sed s/=:9093/=a:9093/ "+configFile+" >named.properties; sudo sluice config lint named.properties"), "127.0.1.1")

	s.ledger.during(func() {
		b.powerOff()
		b.boot()
		s.awaitHealth()
	})
	s.ledger.verify("a reboot")
	stoppedBeforeNetwork(t, b)

	s.ledger.during(func() {
		b.crash()
		b.boot()
		s.awaitHealth()
	})
	s.ledger.verify("a crash of one machine")

	s.ledger.during(func() {
		s.each((*machine).crash)
		s.each((*machine).boot)
		s.awaitHealth()
	})
	s.ledger.verify("a crash of all machines")
	a.await("systemctl is-active application") // It would be dropped from a boot that has an ordering cycle.

	s.recoverWithSurveys()
	s.ledger.verify("a recovery")

	b.run("sudo apt purge --yes sluice; ! pgrep --exact sluice")
	b.run("sudo test -s " + dataDir + "/meta.properties")
}

// applicationUnit fails unless the broker serves clients when it starts.
const applicationUnit = `[Unit]
Wants=sluice.service
After=sluice.service
[Service]
Type=oneshot
RemainAfterExit=yes
ExecStart=/usr/bin/kcat -b localhost -L -m 30
[Install]
WantedBy=multi-user.target`

// waitsForPeers checks a broker whose peers are not running. It leaves the broker and a dependent unit waiting.
func waitsForPeers(t *testing.T, m *machine) {
	m.powerOff()
	m.boot()
	m.await("systemctl is-active multi-user.target")
	m.await("systemctl show sluice --property StatusText | grep b:9093")
	m.expect("ActiveState=activating", "NRestarts=0")

	m.run("sudo systemctl stop sluice")
	m.expect("ActiveState=inactive", "Result=success")

	m.writeFile("/etc/systemd/system/application.service", applicationUnit)
	m.run("sudo systemctl enable --now --no-block application")
	m.await("systemctl show sluice --property StatusText | grep b:9093")
	contains(t, m.run("systemctl list-jobs application.service"), "waiting")
}

// followChecklist runs the checklist's commands that concern the unit and its user.
func followChecklist(t *testing.T, m *machine) {
	checklist := readPage(t, "operate/checklist.md")
	rows := regexp.MustCompile("\\| `((?:systemctl|sudo) [^`]*)` \\| `([^`]*)`").FindAllStringSubmatch(checklist.text, -1)
	if len(rows) < 4 {
		t.Errorf("found only the checks %q", rows)
	}

	for _, row := range rows {
		contains(t, m.run(row[1]+" 2>&1"), row[2])
	}
	contains(t, m.run(checklist.span("config lint")+" 2>&1"), "0 warnings")
}

// stoppedBeforeNetwork checks that the last shutdown let the broker transfer its leaderships.
func stoppedBeforeNetwork(t *testing.T, m *machine) {
	journal := m.run("sudo journalctl --boot -1 --output cat")
	before, after, _ := strings.Cut(journal, "Stopped sluice.service")
	if !strings.Contains(before, `"clean":true`) {
		t.Errorf("the broker did not stop cleanly:\n%s", journal)
	}
	contains(t, after, "Stopped target network.target", "Stopping systemd-networkd.service", "Stopped target local-fs.target")
}

// recoverWithSurveys follows "Brokers on several machines" in docs/operate/recover.md.
func (s *site) recoverWithSurveys() {
	recovery := readPage(s.t, "operate/recover.md")
	s.runAll("sudo systemctl stop sluice")

	// The page has the commands of broker 1. Each other broker exchanges its name with that one.
	command := func(index int, text string) string {
		own := fmt.Sprintf("broker%d.json", index+1)
		return strings.NewReplacer("broker1.json", own, own, "broker1.json").Replace(recovery.span(text))
	}
	for i, m := range s.brokers {
		m.run("umask 077; " + command(i, "--survey"))
		s.share(m, fmt.Sprintf("broker%d.json", i+1))
	}
	for i, m := range s.brokers {
		m.run(command(i, "sudo install"))
		m.run(command(i, "broker3.json --restored") + " --yes")
	}

	s.runAll("sudo systemctl start --no-block sluice")
	s.brokers[0].await("sluice cluster confirm-settings")
	s.awaitHealth()
}

const runsInstalledBinary = "sudo cmp /proc/$(systemctl show sluice --value --property MainPID)/exe /usr/bin/sluice"

// replacePackage installs another release, checks each broker's file with it, and does a rolling restart.
func (s *site) replacePackage(deb, command string) {
	s.installPackage(deb, command)
	s.runAll(readPage(s.t, "operate/upgrade.md").span("config lint"))

	for _, m := range s.brokers {
		s.awaitHealth()
		m.run("sudo systemctl restart sluice")
		m.run(runsInstalledBinary)
	}
	s.awaitHealth()
}

// TestMachinesUpgrade follows docs/operate/upgrade.md from the package of the latest release: up, back, and up for good.
func TestMachinesUpgrade(t *testing.T) {
	t.Parallel()
	deb := artifact(t, ".deb")
	released, err := releasedDist()
	check(t, err)
	old, _ := filepath.Glob(released + "/*.deb")
	if len(old) != 1 {
		t.Fatalf("%s has the packages %v", released, old)
	}

	s := newSite(t, old[0])
	s.start(1, 2, 3)
	s.createTopic()
	upgrade := readPage(t, "operate/upgrade.md")

	s.ledger.during(func() {
		s.replacePackage(deb, s.install.line("apt install"))
		s.replacePackage(old[0], upgrade.span("--allow-downgrades")+" --yes")
		s.runAll("sluice version | grep -F " + strings.Split(filepath.Base(old[0]), "_")[1])
	})
	s.ledger.verify("the rollback")

	processes := make(map[*machine]string)
	for _, m := range s.brokers {
		m.writeFile("/etc/needrestart/conf.d/automatic.conf", "$nrconf{restart} = 'a';")
		processes[m] = "MainPID=" + m.property("MainPID")
	}

	s.ledger.during(func() {
		s.installPackage(deb, s.install.line("apt install"))
		for _, m := range s.brokers {
			m.expect(processes[m], "NeedDaemonReload=no")
		}

		for _, m := range s.brokers[:2] {
			s.awaitHealth()
			m.run("sudo systemctl restart sluice")
		}
		s.awaitHealth()

		// Without the package's exemption, needrestart does restart a broker.
		s.brokers[2].run("sudo rm /etc/needrestart/conf.d/sluice.conf; sudo needrestart")
		s.runAll(runsInstalledBinary)
		s.awaitHealth()

		s.brokers[0].run(upgrade.block("sluice cluster upgrade"))
	})
	s.ledger.verify("the upgrade")

	s.each((*machine).crash)
	s.each((*machine).boot)
	s.awaitHealth()
	s.ledger.verify("a crash of the upgraded machines")
}

// TestMachinesSecured follows docs/security/setup.md, with the changes that it describes for three machines.
func TestMachinesSecured(t *testing.T) {
	t.Parallel()
	s := newSite(t, artifact(t, ".deb"))
	setup := readPage(t, "security/setup.md")
	a := s.brokers[0]

	a.run(replace(t, setup.block("openssl req"), "DNS:localhost", "DNS:a,DNS:b,DNS:c"))
	s.share(a, "broker.pem", "ca.crt", "peer.secret", "admin.password")
	for i, m := range s.brokers {
		m.run(replace(t, setup.block("configure()"),
			"\nlisteners=SASL_SSL://localhost:$2,CONTROLLER://localhost:$3", "\nlisteners=SASL_SSL://:$2,CONTROLLER://:$3",
			"https://localhost", "https://",
			"advertised.listeners=SASL_SSL://localhost", "advertised.listeners=SASL_SSL://"+m.name,
			"1@localhost", "1@a", "2@localhost", "2@b", "3@localhost", "3@c"))
		m.run(replace(t, setup.block("sudo install"), "server-1", fmt.Sprint("server-", i+1)))
	}
	s.runAll("sudo systemctl start sluice")
	s.runAll(readPage(t, "operate/checklist.md").span("config lint"))

	a.run(replace(t, setup.block("sluice user create"), "localhost", "a"))
	process := "MainPID=" + a.property("MainPID")
	a.run("sudo systemctl reload sluice")
	a.run(setup.line("sluice produce"))
	contains(t, a.run(setup.line("sluice consume")), "first order")
	a.expect(process)
}
