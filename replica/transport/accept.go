package transport

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"maps"
	"net"
	"slices"
	"time"

	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/kafkaproto/feature"
	"github.com/sluicelog/sluice/kafkaproto/task"
)

const (
	maxWaiting = 128 // connections in their handshake; one more ends another (crowdedLocked)
	maxJoins   = 128 // connections of nodes that want to join; a bootstrap needs one from each of up to 100 seeds
)

// inboundKey is the place of an accepted connection: a second one takes it over.
type inboundKey struct {
	node kafkaproto.NodeID
	role role
	join int // tells joins apart, which have no number
}

// acceptLoop takes connections. None of them can hold it up.
func (t *TCP) acceptLoop() {
	defer t.wg.Done()
	var delay time.Duration
	for {
		conn, err := t.listener.Accept()
		if err != nil {
			if t.ctx.Err() != nil || errors.Is(err, net.ErrClosed) {
				return
			}
			// Out of descriptors, most likely: it passes.
			delay = min(max(2*delay, backoffMin), backoffMax)
			t.opt.Logger.Error("failed to accept a peer connection; retrying; check the open file limit", "error", err)
			if !task.Pause(t.opt.Clock, delay, t.ctx.Done()) {
				return
			}
			continue
		}
		delay = 0
		in := &inbound{t: t, raw: conn, host: hostOf(conn.RemoteAddr())}
		in.ctx, in.cancel = context.WithCancel(t.ctx)
		if !t.admitWaiting(in) {
			in.close()
			return
		}
		go in.run()
	}
}

// admitWaiting gives a connection a place among those in their handshake, and its goroutine one in
// the wait group; false when the transport closes.
func (t *TCP) admitWaiting(in *inbound) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.mu.closed {
		return false
	}
	if len(t.mu.order) >= maxWaiting {
		out := t.crowdedLocked()
		t.leaveWaitingLocked(out)
		out.close()
	}
	in.turn = make(chan struct{}, 1)
	if i := slices.IndexFunc(t.mu.order, func(other *inbound) bool { return other.host == in.host }); i >= 0 {
		in.turn = t.mu.order[i].turn
	}
	t.mu.waiting[in] = struct{}{}
	t.mu.order = append(t.mu.order, in)
	t.wg.Add(1)
	return true
}

// crowdedLocked is the oldest handshake of the address that has most of them: a flood from one machine is in
// its own way alone.
func (t *TCP) crowdedLocked() *inbound {
	count := make(map[string]int)
	most := 0
	for _, in := range t.mu.order {
		count[in.host]++
		most = max(most, count[in.host])
	}
	at := slices.IndexFunc(t.mu.order, func(in *inbound) bool { return count[in.host] == most })
	return t.mu.order[at]
}

func (t *TCP) leaveWaitingLocked(in *inbound) {
	if _, ok := t.mu.waiting[in]; ok {
		delete(t.mu.waiting, in)
		i := slices.Index(t.mu.order, in)
		t.mu.order = slices.Delete(t.mu.order, i, i+1)
	}
}

// run is the connection's goroutine.
func (in *inbound) run() {
	t := in.t
	defer t.wg.Done()
	defer in.close()
	h, err := in.handshake()
	if err == nil {
		in.from, in.role, in.traffic = h.From, h.Role, &traffic{}
		if h.From >= 0 {
			in.traffic = t.traffic.with(h.From)
		}
		unwatch := t.clearText.watch(in.conn, h.Secret, h.Version)
		in.serve()
		unwatch()
	}
	t.mu.Lock()
	t.leaveWaitingLocked(in)
	if t.mu.inbound[in.key] == in {
		delete(t.mu.inbound, in.key)
	}
	t.mu.Unlock()
	in.close()
	in.jobs.Wait()
	if err != nil && t.ctx.Err() == nil && !errors.Is(err, io.EOF) && t.strays.first(in.raw.RemoteAddr()) {
		var why refusal
		errors.As(err, &why)
		t.opt.Logger.Log(t.ctx, why.level(slog.LevelWarn), "a connection to the controller listener was rejected; check the caller's port, cluster and security settings",
			"remote", in.raw.RemoteAddr().String(), "error", err)
	}
}

// handshake proves who is there, and registers the connection.
func (in *inbound) handshake() (hello, error) {
	t := in.t
	timer := t.opt.Clock.AfterFunc(handshakeTime, in.close)
	defer timer.Stop()
	if c, ok := in.raw.(*net.TCPConn); ok {
		_ = c.SetNoDelay(true)
	}
	p, a := t.party(), acceptance{in: in}
	p.admit = a.admit
	var h hello
	stream, err := a.secure(&p)
	if err == nil {
		if h, err = p.accept(stream); a.denied != nil {
			err = fmt.Errorf("%w: %w", err, a.denied)
		}
	}
	if p.encrypted != nil {
		in.conn = p.encrypted
	}
	if why, _ := errors.AsType[refusal](err); (why.unauthenticated() || a.denied != nil) && t.opt.OnRejected != nil && t.ctx.Err() == nil {
		t.opt.OnRejected(in.raw.RemoteAddr(), err)
	}
	if err == nil && !timer.Stop() {
		err = errors.New("the handshake timed out")
	}
	return h, err
}

// register makes room for a connection that has proved what it must.
func (t *TCP) register(in *inbound, h *hello) refusal {
	if h.Role != roleJoin && t.opt.Member != nil && !t.opt.Member(h.From) {
		return refusedStranger
	}
	if h.Role == roleControl {
		t.redialIfHung(h)
	}

	t.mu.Lock()
	defer t.mu.Unlock()
	if t.mu.closed {
		return refusedStale
	}
	key := inboundKey{node: h.From, role: h.Role}
	if h.Role == roleJoin {
		key.node = NoNode
		t.mu.joins++
		key.join = t.mu.joins % maxJoins
		h.From = NoNode
	} else if feature.Level(h.Version) < t.mu.level {
		return refusedVersion
	} else if why := t.admitIncarnationLocked(h); why != refusedNothing {
		return why
	}
	if old := t.mu.inbound[key]; old != nil {
		old.close()
	}
	in.key, in.level = key, feature.Level(h.Version)
	t.mu.inbound[key] = in
	t.leaveWaitingLocked(in)
	if p := t.mu.peers[h.From]; p != nil && h.Role == roleControl {
		p.heard()
	}
	return refusedNothing
}

// Reauthorize closes the accepted TLS connections that Options.Admit or Options.Authorize now rejects.
func (t *TCP) Reauthorize() {
	t.mu.Lock()
	accepted := maps.Clone(t.mu.inbound)
	t.mu.Unlock()
	for key, in := range accepted {
		if in.certified != nil && in.security.admit(*in.certified, key.node, in.raw.RemoteAddr()) != nil {
			in.close()
		}
	}
}

// close ends the connection; its goroutine cleans up.
func (in *inbound) close() {
	in.cancel()
	_ = in.raw.Close()
}

func (in *inbound) fail(format string, args ...any) error {
	return kafkaproto.MarkCorrupt(fmt.Errorf("node %d: "+format, append([]any{in.from}, args...)...))
}
