package main

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
)

var namespaces atomic.Int32

// host is a network namespace without a route to the outside, so brokers can use their default ports.
type host struct {
	t         testing.TB
	namespace string
	address   string
	env       []string
	root      string // if set, commands run in this root directory
	user      string // uid:gid of the commands in root
}

func newHost(t testing.TB) *host {
	t.Helper()
	if os.Geteuid() != 0 {
		if os.Getenv("SLUICE_NO_SKIP") != "" {
			t.Fatal("SLUICE_NO_SKIP is set, but network namespaces and chroot need root")
		}
		t.Skip("network namespaces and chroot need root")
	}
	n := namespaces.Add(1)
	h := &host{t: t, namespace: fmt.Sprintf("sluice-dist-%d-%d", os.Getpid(), n), address: fmt.Sprint("192.0.2.", n%250+1)}
	tool(t, "ip", "netns", "add", h.namespace)
	t.Cleanup(func() { tool(t, "ip", "netns", "delete", h.namespace) })
	h.ip("link set lo up")
	return h
}

func (h *host) ip(commands ...string) {
	cmd := exec.Command("ip", "-n", h.namespace, "-batch", "-")
	cmd.Stdin = strings.NewReader(strings.Join(commands, "\n") + "\n")
	succeed(h.t, cmd)
}

func (h *host) command(args ...string) *exec.Cmd {
	prefix := append([]string{"netns", "exec", h.namespace, "env", "-i", "-C", "/"}, h.env...)
	if h.root != "" {
		uid, gid, _ := strings.Cut(h.user, ":")
		prefix = append(prefix, "unshare", "--mount-proc", "--root="+h.root, "--setuid="+uid, "--setgid="+gid)
	}
	return exec.Command("ip", slices.Concat(prefix, args)...)
}

func (h *host) run(args ...string) string {
	h.t.Helper()
	return succeed(h.t, h.command(args...))
}

// await repeats a command until it succeeds.
func (h *host) await(args ...string) {
	h.t.Helper()
	eventually(h.t, func() error {
		_, err := output(h.command(args...))
		return err
	})
}

// start runs a broker. The returned function stops it with SIGTERM and expects exit status 0.
func (h *host) start(args ...string) (stop func()) {
	cmd := h.command(args...)
	var log strings.Builder
	cmd.Stdout, cmd.Stderr = &log, &log
	check(h.t, cmd.Start())
	wait := sync.OnceValue(cmd.Wait)
	h.t.Cleanup(func() {
		cmd.Process.Kill()
		if wait(); h.t.Failed() {
			h.t.Logf("log of %s:\n%s", h.address, &log)
		}
	})
	return func() {
		check(h.t, cmd.Process.Signal(syscall.SIGTERM))
		check(h.t, wait())
	}
}

const records = "first\nsecond"

// roundTrip creates the topic orders, produces to it and consumes from it.
func (h *host) roundTrip() {
	h.t.Helper()
	h.await("sluice", "healthcheck")
	h.run("sluice", "topic", "create", "orders", "--timeout=1m")
	produce := h.command("sluice", "produce", "orders", "--timeout=1m")
	produce.Stdin = strings.NewReader(records + "\n")
	succeed(h.t, produce)
	h.consume()
}

func (h *host) consume() {
	h.t.Helper()
	h.await("sluice", "healthcheck")
	if got := h.run("sluice", "consume", "orders", "-e", "--timeout=1m"); got != records {
		h.t.Fatalf("consumed %q, want %q", got, records)
	}
}

// network is a host with a bridge. The hosts on the bridge share an /etc/hosts.
type network struct {
	*host
	hostsFile string
	names     map[string]string
}

func newNetwork(t testing.TB) *network {
	n := &network{host: newHost(t), hostsFile: filepath.Join(t.TempDir(), "hosts"), names: map[string]string{"localhost": "127.0.0.1"}}
	n.ip("link add br0 up type bridge", "address add "+n.address+"/24 dev br0")
	return n
}

// attach connects a host and points the names at it.
func (n *network) attach(h *host, names ...string) {
	n.ip("link add " + h.address + " up master br0 type veth peer name eth0 netns " + h.namespace)
	h.ip("address add "+h.address+"/24 dev eth0", "link set eth0 up")
	for _, name := range names {
		n.names[name] = h.address
	}
	var hosts strings.Builder
	for name, address := range n.names {
		fmt.Fprintln(&hosts, address, name)
	}
	write(n.t, n.hostsFile, hosts.String())
	check(n.t, os.Link(n.hostsFile, filepath.Join(h.root, "etc/hosts")))
}

// get waits for a successful HTTP response from a host.
func (n *network) get(h *host, port int, path string) string {
	n.t.Helper()
	var body []byte
	eventually(n.t, func() (err error) {
		body, err = output(n.command("curl", "-fsS", "-m", "30", fmt.Sprintf("http://%s:%d%s", h.address, port, path)))
		return err
	})
	return string(body)
}
