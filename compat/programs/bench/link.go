package main

import (
	"errors"
	"fmt"
	"net"
	"os"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/sluicelog/sluice/compat/rigs/volume"
)

const (
	// ownNetworkVar is set in a driver that has its own network namespace.
	ownNetworkVar = "SLUICE_BENCH_OWN_NETWORK"
	// farHost is 127.0.0.1, reached through the link.
	farHost    = "127.77.0.1"
	linkDevice = "far"

	// virtioHeader precedes each packet, and lets one packet carry 64 KiB of TCP segments.
	virtioHeader = 10
	// These are the positions of an IPv4 packet's addresses.
	sourceAt, destinationAt = virtioHeader + 12, virtioHeader + 16
	// packetsInFlight is more than the windows of all connections, so that the link loses nothing.
	packetsInFlight = 1 << 16
)

// link is a TUN device that delays each packet and returns it with its addresses swapped. The delay is below TCP, so
// windows and slow start behave as on a real network. Its bandwidth is limited only by the processor.
type link struct {
	device    *os.File
	roundTrip atomic.Int64 // a time.Duration
	spare     sync.Pool    // of *packet
	running   sync.WaitGroup
}

type packet struct {
	bytes [virtioHeader + 1<<16]byte
	size  int
	due   time.Time
}

// openLink sets up the network of a new namespace. The link starts without a delay.
func openLink() (*link, error) {
	loopback, err := net.InterfaceByName("lo")
	if err != nil {
		return nil, err
	}
	if loopback.Flags&net.FlagUp != 0 { // The routes would break the network of other processes.
		return nil, fmt.Errorf("this network namespace is in use; unset %s", ownNetworkVar)
	}

	device, err := openTUN()
	if err != nil {
		return nil, fmt.Errorf("create a TUN device: %w", err)
	}
	if err := routeToLink(); err != nil {
		return nil, errors.Join(err, device.Close())
	}

	l := &link{device: device}
	l.spare.New = func() any { return new(packet) }
	queue := make(chan *packet, packetsInFlight)
	l.running.Go(func() { l.receive(queue) })
	l.running.Go(func() { l.deliver(queue) })
	return l, nil
}

func routeToLink() error {
	if err := os.WriteFile("/proc/sys/net/ipv4/conf/all/route_localnet", []byte("1"), 0o644); err != nil {
		return err
	}

	for _, args := range []string{
		"link set lo up",
		"address replace 127.0.0.1/24 dev lo",
		"address delete 127.0.0.1/8 dev lo", // Otherwise farHost is a local address.
		"link set " + linkDevice + " mtu 9000 txqueuelen 10000 up",
		"route add " + farHost + " dev " + linkDevice + " src 127.0.0.1",
	} {
		if _, err := command("ip", strings.Fields(args)...); err != nil {
			return err
		}
	}
	return nil
}

// receive queues the packets until the device is closed.
func (l *link) receive(queue chan<- *packet) {
	defer close(queue)
	for {
		p := l.spare.Get().(*packet)
		size, err := l.device.Read(p.bytes[:])
		if err != nil {
			reportLinkError(err)
			return
		}
		if version := p.bytes[virtioHeader] >> 4; version != 4 { // The kernel looks for IPv6 routers.
			continue
		}

		from := (*[4]byte)(p.bytes[sourceAt:])
		to := (*[4]byte)(p.bytes[destinationAt:])
		*from, *to = *to, *from // No checksum changes.
		p.size = size
		p.due = time.Now().Add(time.Duration(l.roundTrip.Load()) / 2)
		queue <- p
	}
}

func (l *link) deliver(queue <-chan *packet) {
	for p := range queue {
		volume.SleepUntil(p.due)

		if _, err := l.device.Write(p.bytes[:p.size]); err != nil {
			reportLinkError(err)
		}
		l.spare.Put(p)
	}
}

func reportLinkError(err error) {
	if !errors.Is(err, os.ErrClosed) {
		progress("the link failed to forward a packet: %v", err)
	}
}

// setRoundTrip changes the delay, also of the open connections.
func (l *link) setRoundTrip(d time.Duration) {
	// BBR sizes its window by the shortest round trip of this long, so it adapts at once only to a shorter one.
	const remembered = 10 * time.Second
	if before := time.Duration(l.roundTrip.Swap(int64(d))); d > before {
		time.Sleep(remembered)
	}
}

func (l *link) close() error {
	err := l.device.Close()
	l.running.Wait()
	return err
}

// farAddress is the address through the link of a listener on 127.0.0.1.
func farAddress(address string) string { return strings.Replace(address, "127.0.0.1", farHost, 1) }
