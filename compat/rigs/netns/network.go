package netns

import (
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
	"time"
)

// Network is a network of the kernel's: each broker in a namespace, joined to the clients by a bridge.
//
//	clients ── bridge 198.18.x.100 ──┬── veth ── namespace 1: 198.18.x.1
//	                                 └── veth ── namespace 2: 198.18.x.2
//
// Who sends to an address needs the hardware address behind it, and is told it here, for good. A cut
// tells the sender a wrong one: the frames reach nobody, new connections and those that are open hang, as
// they do when a cable is pulled, and the way back stays as it was. It takes no packet filter.
type Network struct {
	t    testing.TB
	name string   // of the bridge; those of namespaces begin with it
	sub  string   // of the subnet, with the last dot
	macs []string // hardware addresses by end
}

// Clients is the end of the network at which the test runs. Brokers are the ends 1, 2, and so on.
const Clients = 0

const (
	hostNumber = 100 // of the clients in the subnet
	nowhere    = "02:00:00:00:00:01"
	// The process id follows: an interface's name has 15 characters at most.
	namePrefix  = "sluice"
	outerPrefix = "slv" // of a veth pair's end outside; then the broker's number
)

// New fails where the machine does not allow it; nothing is left behind then.
func New(t testing.TB, n int) (*Network, error) {
	removeStale()
	pid := os.Getpid()
	s := &Network{t: t, name: namePrefix + strconv.Itoa(pid), sub: fmt.Sprintf("198.%d.%d.", 18+pid>>8&1, pid&255)}
	t.Cleanup(func() { remove(s.name) })
	steps := []string{
		"link add " + s.name + " type bridge",
		fmt.Sprintf("addr add %s%d/24 dev %s", s.sub, hostNumber, s.name),
		"link set " + s.name + " up",
	}
	for i := 1; i <= n; i++ {
		space, outer := s.space(i), fmt.Sprintf("%s%d-%d", outerPrefix, i, pid)
		steps = append(steps,
			"netns add "+space,
			fmt.Sprintf("link add %s type veth peer name eth0 netns %s", outer, space),
			fmt.Sprintf("link set %s master %s up", outer, s.name),
			fmt.Sprintf("-n %s addr add %s%d/24 dev eth0", space, s.sub, i),
			fmt.Sprintf("-n %s link set eth0 up", space),
			fmt.Sprintf("-n %s link set lo up", space))
	}
	for _, step := range steps {
		if _, err := ip(step); err != nil {
			return nil, err
		}
	}
	for end := 0; end <= n; end++ {
		mac, err := s.mac(end)
		if err != nil {
			return nil, err
		}
		s.macs = append(s.macs, mac)
	}
	for from := 0; from <= n; from++ {
		for to := 0; to <= n; to++ {
			if from != to {
				if err := s.point(from, to, s.macs[to]); err != nil {
					return nil, err
				}
			}
		}
	}
	return s, s.reach(n)
}

// reach finds out whether frames pass between namespaces: a firewall may look at bridges, too.
func (s *Network) reach(n int) error {
	l, err := net.Listen("tcp", s.Address(Clients, 0))
	if err != nil {
		return err
	}
	defer func() { _ = l.Close() }()
	for i := 1; i <= n; i++ {
		// A port where nobody listens: the refusal has crossed the bridge twice.
		c, err := net.DialTimeout("tcp", s.Address(i, 9), 5*time.Second)
		if err == nil {
			_ = c.Close()
		} else if !strings.Contains(err.Error(), "refused") {
			return err
		}
	}
	return nil
}

// Within returns a command that runs its arguments in the namespace of a broker.
func (s *Network) Within(n int) []string {
	return []string{"nsenter", "--net=/run/netns/" + s.space(n), "--"}
}

// Cut silently drops the packets from one end to another.
func (s *Network) Cut(from, to int) { s.must(s.point(from, to, nowhere)) }

// Heal reverses Cut.
func (s *Network) Heal(from, to int) { s.must(s.point(from, to, s.macs[to])) }

func (s *Network) must(err error) {
	if err != nil {
		s.t.Errorf("network: %v", err)
	}
}

func (s *Network) space(n int) string { return fmt.Sprintf("%s-%d", s.name, n) }

// Address returns the host and port at an end.
func (s *Network) Address(end, port int) string {
	if end == Clients {
		end = hostNumber
	}
	return fmt.Sprintf("%s%d:%d", s.sub, end, port)
}

// at is how ip is told to work at an end, and its interface there.
func (s *Network) at(end int) (options, device string) {
	if end == Clients {
		return "", s.name
	}
	return "-n " + s.space(end) + " ", "eth0"
}

// point tells from which hardware address to has.
func (s *Network) point(from, to int, mac string) error {
	options, device := s.at(from)
	host, _, _ := strings.Cut(s.Address(to, 0), ":")
	_, err := ip(fmt.Sprintf("%sneigh replace %s lladdr %s dev %s nud permanent", options, host, mac, device))
	return err
}

func (s *Network) mac(end int) (string, error) {
	options, device := s.at(end)
	out, err := ip(options + "-o link show dev " + device)
	if err != nil {
		return "", err
	}
	_, mac, _ := strings.Cut(out, "link/ether ")
	mac, _, ok := strings.Cut(mac, " ")
	if !ok {
		return "", fmt.Errorf("no hardware address in %q", out)
	}
	return mac, nil
}

// ip runs iproute2's command.
func ip(arguments string) (string, error) {
	out, err := exec.Command("ip", strings.Fields(arguments)...).CombinedOutput()
	if err != nil {
		return "", fmt.Errorf("ip %s: %w: %s", arguments, err, strings.TrimSpace(string(out)))
	}
	return string(out), nil
}

// remove takes a bridge, its namespaces and the veth pairs away. The pairs would go with their namespaces, but
// later: the next test of this process wants the names at once.
func remove(name string) {
	outer, _ := filepath.Glob("/sys/class/net/" + outerPrefix + "*-" + strings.TrimPrefix(name, namePrefix))
	for _, o := range outer {
		_, _ = ip("link del " + filepath.Base(o))
	}
	spaces, _ := filepath.Glob("/run/netns/" + name + "-*")
	for _, space := range spaces {
		_, _ = ip("netns del " + filepath.Base(space))
	}
	_, _ = ip("link del " + name)
}

// removeStale removes what tests left that were killed.
func removeStale() {
	bridges, _ := filepath.Glob("/sys/class/net/" + namePrefix + "*")
	for _, b := range bridges {
		name := filepath.Base(b)
		if _, err := os.Stat("/proc/" + strings.TrimPrefix(name, namePrefix)); os.IsNotExist(err) {
			remove(name)
		}
	}
}
