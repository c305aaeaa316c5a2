package main

import (
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"regexp"
	"runtime"
	"strconv"
	"strings"
)

const (
	// routerHost is the driver's address in every zone.
	routerHost = "10.77.0.1"
	// These are the ports of each zone's broker.
	zoneClientPort, zonePeerPort, zoneHTTPPort = "9092", "9093", "8080"

	threadNetwork = "/proc/thread-self/ns/net"
)

// zoneRules count what the driver's namespace forwards, which is everything between two zones and nothing else.
const zoneRules = `table ip zones {
	counter brokers {}
	counter consumers {}
	chain between {
		type filter hook forward priority 0;
		tcp sport ` + zoneClientPort + ` counter name consumers accept
		tcp dport ` + zoneClientPort + ` accept
		counter name brokers
	}
}`

// zone is a network namespace whose only link leads to the driver's.
type zone struct {
	rack      string
	host      string
	namespace *os.File
}

// openZones makes the driver's new namespace the router of a zone for each rack. The zones end with the process.
func openZones(racks ...string) ([]*zone, error) {
	loopback, err := net.InterfaceByName("lo")
	if err != nil {
		return nil, err
	}
	if loopback.Flags&net.FlagUp != 0 { // The rules would affect other processes.
		return nil, fmt.Errorf("this network namespace is in use; unset %s", ownNetworkVar)
	}

	if err := os.WriteFile("/proc/sys/net/ipv4/ip_forward", []byte("1"), 0o644); err != nil {
		return nil, err
	}
	if err := runIP("link set lo up", "address add "+routerHost+"/32 dev lo"); err != nil {
		return nil, err
	}
	if _, err := command("nft", zoneRules); err != nil {
		return nil, err
	}

	var all []*zone
	for i, rack := range racks {
		z, err := openZone(rack, fmt.Sprint("10.77.", i+1))
		if err != nil {
			return nil, fmt.Errorf("create zone %s: %w", rack, err)
		}
		all = append(all, z)
	}
	return all, nil
}

func openZone(rack, subnet string) (*zone, error) {
	z := &zone{rack: rack, host: subnet + ".2"}
	err := onOtherNetwork(enterNewNetwork, func() (err error) {
		z.namespace, err = os.Open(threadNetwork)
		return err
	})
	if err != nil {
		return nil, err
	}

	device := "zone-" + rack
	err = runIP(
		fmt.Sprintf("link add %s mtu 9000 type veth peer name eth0 mtu 9000 netns /proc/%d/fd/%d", device, os.Getpid(), z.namespace.Fd()),
		"address add "+subnet+".1/24 dev "+device,
		"link set "+device+" up")
	if err != nil {
		return nil, err
	}

	return z, z.inside(func() error {
		return runIP("link set lo up", "address add "+z.host+"/24 dev eth0", "link set eth0 up", "route add default via "+subnet+".1")
	})
}

func runIP(commands ...string) error {
	for _, args := range commands {
		if _, err := command("ip", strings.Fields(args)...); err != nil {
			return err
		}
	}
	return nil
}

// inside runs f so that its sockets and child processes belong to the zone.
func (z *zone) inside(f func() error) error {
	return onOtherNetwork(func() error { return enterNetwork(z.namespace) }, f)
}

// onOtherNetwork moves this thread for the time of f. The thread must return and not end, because the parent-death signal
// of a broker follows it.
func onOtherNetwork(move, f func() error) error {
	runtime.LockOSThread()
	defer runtime.UnlockOSThread()

	home, err := os.Open(threadNetwork)
	if err != nil {
		return err
	}
	defer home.Close()

	if err := move(); err != nil {
		return err
	}
	return errors.Join(f(), enterNetwork(home))
}

// dial connects from within the zone. The address must be numeric, so that this goroutine creates the socket.
func (z *zone) dial(ctx context.Context, network, address string) (c net.Conn, err error) {
	err = z.inside(func() (err error) {
		c, err = new(net.Dialer).DialContext(ctx, network, address)
		return err
	})
	return c, err
}

var nftCounter = regexp.MustCompile(`counter (\w+) \{\s+packets \d+ bytes (\d+)`)

// bytesBetweenZones returns the counters of zoneRules by name.
func bytesBetweenZones() (map[string]float64, error) {
	text, err := command("nft", "list", "counters")
	if err != nil {
		return nil, err
	}

	counters := make(map[string]float64)
	for _, match := range nftCounter.FindAllStringSubmatch(text, -1) {
		if counters[match[1]], err = strconv.ParseFloat(match[2], 64); err != nil {
			return nil, err
		}
	}
	if len(counters) == 0 {
		return nil, fmt.Errorf("nft lists no counter: %s", text)
	}
	return counters, nil
}
