package node

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"io"
	"io/fs"
	"net"
	"net/netip"
	"os"
	"path"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/sluicelog/sluice/cmd/sluice/web/admin"
	"github.com/sluicelog/sluice/kafkaproto/clock"
	"github.com/sluicelog/sluice/kafkaproto/network"
	"github.com/sluicelog/sluice/kafkaproto/task"
	"github.com/sluicelog/sluice/log/vfs"
)

const (
	probeTimeout = 2 * time.Second
	probePause   = 500 * time.Millisecond
)

// resolveSoleSeed decides whether the only entry of controller.quorum.bootstrap.servers is this node, which then runs as
// a single node. Another node becomes its seed. A new node waits until it can tell.
func (n *Node) resolveSoleSeed(ctx context.Context, fsys vfs.FS, member bool) error {
	addr, ownPort := n.o.Static.SoleSeed()
	if addr == "" {
		return nil
	}
	if !member {
		if _, err := vfs.ReadFile(fsys, path.Join(n.o.Dir, "meta.properties"), 1<<20); !errors.Is(err, fs.ErrNotExist) {
			if !ownPort {
				n.o.Logger.Warn("controller.quorum.bootstrap.servers names another node, but the data directory belongs to a "+
					"single node, which stays one; to join, start with an empty directory", "entry", addr)
			}
			return err
		}
		n.enter(admin.Starting, "cluster", "waiting for "+addr)
		if ownPort {
			if self, err := n.isSelf(ctx, addr); self || err != nil {
				return cmp.Or(err, n.o.ErrAlone)
			}
		}
		n.o.Logger.Info("controller.quorum.bootstrap.servers names another node; joining its cluster. A single node accepts "+
			"no peers until it is restarted with its own address in sluice.seeds", "seed", addr)
	}
	seeds := map[string]string{"sluice.seeds": addr}
	n.config.Pin(seeds)
	n.o.Static = n.o.Static.With("controller.quorum.bootstrap.servers", seeds)
	return nil
}

// isSelf waits until it knows whether an address with one of this node's ports leads to this node.
func (n *Node) isSelf(ctx context.Context, addr string) (bool, error) {
	for logged := false; ctx.Err() == nil; logged = true {
		switch placeOf(ctx, addr) {
		case hostIsOwn:
			return true, nil
		case hostIsShared: // A probe would make a single node of each broker that reaches itself.
			n.o.Logger.Warn("the name in controller.quorum.bootstrap.servers has addresses of this machine and of others, so "+
				"it is a seed; for a single node, remove that setting", "entry", addr)
			return false, nil
		}
		self, err := loopsBack(ctx, n.o.Machine.Network, addr, n.config.Broker().Peer.Listener.Addr())
		if err == nil {
			return self, nil
		}
		if !logged {
			n.o.Logger.Warn("waiting for the node in controller.quorum.bootstrap.servers; if the entry is this node, "+
				"add its address to advertised.listeners", "entry", addr, "error", err)
		}
		task.Pause(clock.System, probePause, ctx.Done())
	}
	return false, ctx.Err()
}

// hostPlace is what the name and the addresses of a host say about it.
type hostPlace uint8

const (
	hostIsUnknown hostPlace = iota
	hostIsOwn               // It is this machine's name, or resolves only to this machine.
	hostIsShared            // It resolves to this machine and to others, as the name of a scaled service does.
)

func placeOf(ctx context.Context, addr string) hostPlace {
	host, _, _ := net.SplitHostPort(addr) // SoleSeed has checked it.
	if name, err := os.Hostname(); err == nil && strings.EqualFold(name, host) {
		return hostIsOwn
	}

	ips, err := net.DefaultResolver.LookupNetIP(ctx, "ip", host)
	if err != nil {
		return hostIsUnknown
	}
	return placeOfAddresses(ips, isLocalAddress)
}

// placeOfAddresses compares only addresses of one kind, because one host can have a translated address of another.
func placeOfAddresses(ips []netip.Addr, isLocal func(netip.Addr) bool) hostPlace {
	foreign := slices.DeleteFunc(slices.Clone(ips), isLocal)
	if len(foreign) == 0 {
		return hostIsOwn
	}

	for _, ip := range ips {
		alike := func(other netip.Addr) bool {
			return other.Unmap().Is4() == ip.Unmap().Is4() && other.IsPrivate() == ip.IsPrivate()
		}
		if isLocal(ip) && !ip.IsLoopback() && slices.ContainsFunc(foreign, alike) {
			return hostIsShared
		}
	}
	return hostIsUnknown
}

// loopsBack reports whether a connection to addr arrives at the listen address, as it does through a proxy or a service
// address. It returns an error unless something accepts the connection and keeps it open.
func loopsBack(ctx context.Context, n network.Network, addr, listen string) (bool, error) {
	socket, err := network.Listen(n, net.ListenConfig{}, listen)
	if err != nil {
		return false, err
	}
	token := rand.Text()
	var serving sync.WaitGroup
	serving.Go(func() {
		for conn, err := socket.Accept(); err == nil; conn, err = socket.Accept() {
			_, _ = io.WriteString(conn, token) // The reader reports a failure.
			_ = conn.Close()
		}
	})
	defer serving.Wait()
	defer func() { _ = socket.Close() }()
	conn, err := network.Dial(ctx, n, net.Dialer{Timeout: probeTimeout}, addr)
	if err != nil {
		return false, err
	}
	defer func() { _ = conn.Close() }()
	if err := conn.SetReadDeadline(time.Now().Add(probeTimeout)); err != nil {
		return false, err
	}
	got := make([]byte, len(token))
	if _, err = io.ReadFull(conn, got); errors.Is(err, os.ErrDeadlineExceeded) { // A node waits for its caller to speak.
		return false, nil
	}
	return string(got) == token, err
}
