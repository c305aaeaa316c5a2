//go:build linux

package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"
)

const (
	operatorID   = "1000"
	operatorHome = "/srv/operator"

	// powerOffSignal is SIGRTMIN+4, on which systemd shuts down.
	powerOffSignal = syscall.Signal(38)
)

// debianHosts is the /etc/hosts that Debian's installer writes, given the machine's name.
const debianHosts = `127.0.0.1	localhost
127.0.1.1	%s

::1     localhost ip6-localhost ip6-loopback
ff02::1 ip6-allnodes
ff02::2 ip6-allrouters
`

// machine is a Debian system that boots systemd in a container. It has a user namespace, so its root cannot change the
// host, and the sandboxes of its units are in force. Its files outlast a reboot.
type machine struct {
	t       *testing.T
	name    string
	id      string // unique on the host; names the container and its control groups
	root    string
	network *network

	init   int           // the host's process id of systemd, or 0 while the machine is off
	exited chan struct{} // closed when systemd-nspawn has exited
}

// newMachines boots machines on a network of their own, which has no route out.
func newMachines(t *testing.T, names ...string) []*machine {
	network := newNetwork(t)
	base, err := debianRoot()
	check(t, err)

	var machines []*machine
	for i, name := range names {
		m := &machine{t: t, name: name, id: network.namespace + "-" + name, root: filepath.Join(t.TempDir(), name), network: network}
		tool(t, "cp", "-a", base, m.root)
		m.configure(i, names)
		t.Cleanup(m.discard)
		m.boot()
		machines = append(machines, m)
	}
	return machines
}

func machineAddress(index int) string { return fmt.Sprint("198.51.100.", index+1) }

// configure writes what an installer would. The other machines' lines in /etc/hosts stand in for DNS.
func (m *machine) configure(index int, names []string) {
	hosts := fmt.Sprintf(debianHosts, m.name)
	for i, name := range names {
		if i != index {
			hosts += machineAddress(i) + " " + name + "\n"
		}
	}
	write(m.t, m.root+"/etc/hosts", hosts)
	write(m.t, m.root+"/etc/hostname", m.name+"\n")
	write(m.t, m.root+"/etc/systemd/network/10-host0.network",
		"[Match]\nName=host0\n[Network]\nLinkLocalAddressing=no\nAddress="+machineAddress(index)+"/24\n")

	write(m.t, m.root+"/etc/sudoers.d/operator", "operator ALL=(ALL) NOPASSWD: ALL\n")
	tool(m.t, "useradd", "--root", m.root, "--uid", operatorID, "--gid", "operator", "--home-dir", operatorHome, "--create-home",
		"--key", "HOME_MODE=0700", "operator")
}

// controlGroups returns the machine's directory in each hierarchy that systemd needs.
func (m *machine) controlGroups() []string {
	mounts := tool(m.t, "sh", "-c", "findmnt -rn -t cgroup2 -o TARGET; findmnt -rn -t cgroup -O name=systemd -o TARGET; true")
	var groups []string
	for mount := range strings.FieldsSeq(mounts) {
		groups = append(groups, filepath.Join(mount, m.id))
	}
	return groups
}

// boot returns once the machine has its network. It does not wait for multi-user.target.
func (m *machine) boot() {
	m.t.Helper()
	const enterGroups = `for group in $0; do mkdir -p "$group"; echo $$ >"$group/cgroup.procs"; done; exec "$@"`
	cmd := exec.Command("sh", "-ec", enterGroups, strings.Join(m.controlGroups(), " "),
		"nsenter", "--net=/run/netns/"+m.network.namespace,
		"systemd-nspawn", "--boot", "--directory="+m.root, "--machine="+m.id, "--register=no", "--keep-unit", "--console=read-only",
		"--private-users=pick", "--private-users-ownership=auto", "--network-bridge=br0",
		"--resolv-conf=off", "--timezone=off", "--link-journal=no", "--rlimit=NOFILE=1024:"+tool(m.t, "sh", "-c", "ulimit -Hn"))
	cmd.Env = append(cmd.Environ(), "SYSTEMD_NSPAWN_TMPFS_TMP=0") // Debian 12 has /tmp on the disk.

	console, err := os.Create(m.root + ".console")
	check(m.t, err)
	defer console.Close()
	cmd.Stdout = console
	cmd.Stderr = console
	m.exited = supervise(m.t, cmd)

	eventually(m.t, func() error {
		select {
		case <-m.exited:
			m.t.Fatalf("%s did not boot:\n%s", m.name, read(m.t, console.Name()))
		default:
		}

		pid, err := output(exec.Command("pgrep", "--parent", strconv.Itoa(cmd.Process.Pid), "--exact", "systemd"))
		if err == nil {
			m.init, err = strconv.Atoi(strings.TrimSpace(string(pid)))
		}
		return err
	})
	m.await("systemctl is-active dbus.service && ip -4 -oneline address show host0 up | grep inet")
}

// supervise starts a command that ends with the test binary, even after a panic. The channel is closed when it has exited.
func supervise(t *testing.T, cmd *exec.Cmd) chan struct{} {
	cmd.SysProcAttr = &syscall.SysProcAttr{Setsid: true, Pdeathsig: syscall.SIGTERM}
	started := make(chan error)
	exited := make(chan struct{})
	go func() {
		runtime.LockOSThread() // The kernel sends the signal when the parent thread ends.
		started <- cmd.Start()
		cmd.Wait()
		close(exited)
	}()

	check(t, <-started)
	return exited
}

func (m *machine) powerOff() { m.end(powerOffSignal) }

// crash kills all processes at once. Unlike a power loss, it keeps the page cache.
func (m *machine) crash() { m.end(syscall.SIGKILL) }

func (m *machine) end(signal syscall.Signal) {
	m.t.Helper()
	if m.init == 0 {
		return
	}

	if err := syscall.Kill(m.init, signal); !errors.Is(err, syscall.ESRCH) {
		check(m.t, err)
	}
	select {
	case <-m.exited:
	case <-time.After(3 * time.Minute):
		m.t.Fatalf("%s is still running after signal %d", m.name, signal)
	}
	m.init = 0

	for _, group := range m.controlGroups() {
		tool(m.t, "find", group, "-depth", "-type", "d", "-delete")
	}
}

// discard ends the machine, and shows the service's log if the test has failed.
func (m *machine) discard() {
	if m.t.Failed() && m.init != 0 {
		log, err := m.try("sudo journalctl --unit sluice --lines 60 --no-hostname | cut -c -500")
		m.t.Logf("journal of %s (error: %v):\n%s", m.name, err, log)
	}
	m.crash()
}

// try runs a script as the operator, who may use sudo, in her home directory. The script has no terminal and no input.
func (m *machine) try(script string) (string, error) {
	ctx, cancel := context.WithTimeout(context.Background(), 4*time.Minute)
	defer cancel()
	cmd := exec.CommandContext(ctx, "nsenter", "--all", "--target", strconv.Itoa(m.init),
		"setpriv", "--reuid=operator", "--regid=operator", "--init-groups",
		"env", "-i", "-C", operatorHome, "HOME="+operatorHome, "PATH=/usr/local/bin:/usr/bin", "LANG=C.UTF-8",
		"bash", "-euc", script)
	cmd.WaitDelay = time.Second

	out, err := output(cmd)
	if err != nil {
		return string(out), fmt.Errorf("on %s: %w%s", m.name, err, out)
	}
	return strings.TrimSpace(string(out)), nil
}

func (m *machine) run(script string) string {
	m.t.Helper()
	out, err := m.try(script)
	check(m.t, err)
	return out
}

// await repeats a script until it succeeds.
func (m *machine) await(script string) {
	m.t.Helper()
	eventually(m.t, func() error {
		_, err := m.try(script)
		return err
	})
}

// put copies a file from the host, or from another machine's home, to the operator's home.
func (m *machine) put(source string) {
	m.t.Helper()
	tool(m.t, "cp", source, m.home(""))
	tool(m.t, "chown", "--reference", m.home(""), m.home(filepath.Base(source)))
}

// home returns the host's path of a file in the operator's home.
func (m *machine) home(name string) string { return filepath.Join(m.root, operatorHome, name) }

// writeFile replaces a file as root.
func (m *machine) writeFile(name, text string) {
	m.t.Helper()
	m.run(fmt.Sprintf("sudo mkdir -p %s\nsudo tee %s <<'END'\n%s\nEND", filepath.Dir(name), name, text))
}

// property returns a property of sluice.service.
func (m *machine) property(name string) string {
	m.t.Helper()
	return m.run("systemctl show sluice --value --property " + name)
}

// expect checks properties of sluice.service, each given as NAME=VALUE.
func (m *machine) expect(properties ...string) {
	m.t.Helper()
	for _, property := range properties {
		name, want, _ := strings.Cut(property, "=")
		if got := m.property(name); got != want {
			m.t.Errorf("the unit on %s has %s=%s, want %s", m.name, name, got, want)
		}
	}
}

// awaitRestarts waits until systemd has restarted the broker so many more times.
func (m *machine) awaitRestarts(count int) {
	m.t.Helper()
	m.await(fmt.Sprintf("(( $(systemctl show sluice --value --property NRestarts) >= %s + %d ))", m.property("NRestarts"), count))
}
