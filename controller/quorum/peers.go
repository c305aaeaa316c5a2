package quorum

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"path"
	"reflect"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/sluicelog/sluice/controller/internal/schema"
	"github.com/sluicelog/sluice/controller/meta"
	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/kafkaproto/clock"
	"github.com/sluicelog/sluice/kafkaproto/jobs"
	"github.com/sluicelog/sluice/kafkaproto/task"
	"github.com/sluicelog/sluice/log/vfs"
	"github.com/sluicelog/sluice/replica/transport"
)

// Transport is the part of a transport.Transport that the controller uses.
type Transport interface {
	Call(ctx context.Context, to kafkaproto.NodeID, method uint16, body []byte) ([]byte, error)
	OpenStream(ctx context.Context, to kafkaproto.NodeID, method uint16, body []byte) (io.ReadCloser, error)
	SetPeers(peers map[kafkaproto.NodeID]transport.Peer)
	Caller
}

// The methods of transport.Call and OpenStream that are the controller's.
const (
	MethodCommand uint16 = 0x100 + iota // a command for the active controller
	MethodImage                         // the metadata, as a stream
	MethodFound                         // founders find each other, and a broker finds its cluster
	MethodJoin                          // a broker without a number joins
	MethodQuorum                        // the state of the replicas, as the active controller knows it
)

// peersOf returns the registered brokers that have a peer address.
func peersOf(img *meta.Image) map[kafkaproto.NodeID]transport.Peer {
	peers := make(map[kafkaproto.NodeID]transport.Peer, len(img.Nodes()))
	for _, n := range img.Nodes() {
		if n.Peer != "" {
			peers[n.ID] = transport.Peer{Addr: n.Peer, Level: img.FeatureLevel()}
		}
	}
	return peers
}

// HandleCall answers a peer (transport.Handler).
func (c *Controller) HandleCall(ctx context.Context, from kafkaproto.NodeID, method uint16, body []byte) ([]byte, error) {
	switch {
	case c.rep == nil:
		return nil, kafkaproto.Faultf(kerr.InvalidRequest, "this broker runs in single-node mode")
	case method == MethodCommand && from >= 0:
		return c.rep.command(ctx, body)
	case method == MethodQuorum && from >= 0:
		return c.answerQuorum()
	case method == MethodFound:
		return c.rep.self.cardFor(from).encode()
	case method == MethodJoin:
		return c.rep.join(body)
	}
	return nil, kafkaproto.Faultf(kerr.InvalidRequest, "method %#x of node %d", method, from)
}

// Command carries out a command of another broker, if this one is the active controller, and calls answered with
// what that broker is to be told (MethodCommand): at once, or on the controller's goroutine.
func (c *Controller) Command(body []byte, answered func([]byte, error)) {
	tell := func(a answer) {
		out, err := encodeAnswer(a)
		if err == nil {
			err = schema.Check(reflect.ValueOf(a.result), c.Image().FeatureLevel())
		}
		if err != nil { // the command was executed, but its result cannot be sent
			out, err = encodeAnswer(answer{outcome: outcomeUnknown})
		}
		answered(out, err)
	}
	cmd, err := decodeCommand(body)
	if err != nil {
		tell(answer{outcome: outcomeDone, err: err})
	} else if !c.enqueue(request{command: cmd, answer: tell}) {
		tell(answer{outcome: outcomeRefused})
	}
}

// command is Command for who waits.
func (r *replicated) command(ctx context.Context, body []byte) ([]byte, error) {
	return task.Await(ctx, func(done func([]byte, error)) { r.c.Command(body, done) })
}

// forward asks the active controller.
func (r *replicated) forward(f forwarding) {
	tell := func(a answer) {
		r.post(func() { r.core.forwarded(f.p, a, r.c.o.Clock.Now()) })
	}
	if err := checkForward(f.p.command, r.core.image, f.to); err != nil {
		tell(answer{outcome: outcomeDone, err: err})
		return
	}
	body, err := encodeCommand(f.p.command)
	if err != nil {
		tell(answer{outcome: outcomeDone, err: err})
		return
	}
	ask := r.g.Ask
	if ask == nil {
		ask = r.call
	}
	ask(f.to, body, func(out []byte, err error) { tell(answerOf(out, err)) })
}

// call sends a command to a broker, on a goroutine of its own.
func (r *replicated) call(to kafkaproto.NodeID, body []byte, answered func([]byte, error)) {
	r.tasks.Go(func() {
		ctx, cancel := context.WithCancel(r.ctx)
		defer cancel()
		t := r.c.o.Clock.AfterFunc(commandTimeout, cancel)
		defer t.Stop()
		answered(r.g.Transport.Call(ctx, to, MethodCommand, body))
	})
}

// answerOf reads what came of a call to another broker.
func answerOf(out []byte, err error) answer {
	switch {
	case err == nil:
		if a, err := decodeAnswer(out); err == nil {
			return a
		}
		return answer{outcome: outcomeUnknown}
	case errors.Is(err, transport.ErrUnreachable), errors.Is(err, transport.ErrClosed),
		errors.Is(err, kerr.ThrottlingQuotaExceeded), errors.Is(err, kerr.InvalidRequest):
		return answer{outcome: outcomeRefused}
	}
	return answer{outcome: outcomeUnknown}
}

// HandleStream gives a peer the image (transport.Handler).
func (c *Controller) HandleStream(_ context.Context, from kafkaproto.NodeID, method uint16, body []byte) (io.ReadCloser, error) {
	if c.rep == nil || method != MethodImage || from < 0 {
		return nil, kafkaproto.Faultf(kerr.InvalidRequest, "stream %#x of node %d", method, from)
	}
	least, err := decodeAsk(body)
	if err != nil {
		return nil, err
	}
	s := c.rep.shown.Load()
	if s.img.Version() < least {
		return nil, kafkaproto.Faultf(kerr.SnapshotNotFound, "this broker has metadata version %d, but %d was requested",
			s.img.Version(), least)
	}
	out, err := encodeImage(s.img, s.epoch, clock.Stamp(c.o.Clock))
	if err != nil {
		return nil, err
	}
	return io.NopCloser(bytes.NewReader(out)), nil
}

// fetchPause lies between two tries to get an image.
const fetchPause = 300 * time.Millisecond

// fetch gets an image from another broker, the leader first: the log does not begin where this one's
// ends.
func (r *replicated) fetch() {
	now := r.c.o.Clock.Now()
	if r.fetching || now.Before(r.fetchAt) {
		return
	}
	var from []kafkaproto.NodeID
	if l := r.core.lead.Leader; l >= 0 && l != r.core.self {
		from = append(from, l)
	} else {
		replicas, _ := r.g.Membership.replicas()
		for _, m := range append(replicas, replicasOf(r.core.image.Nodes())...) {
			if m.Node != r.core.self {
				from = append(from, m.Node)
			}
		}
	}
	if len(from) == 0 {
		return // leadership wakes the loop
	}
	to, least := from[r.fetches%len(from)], int64(r.p.LogStart())
	r.fetches++
	r.fetching = true
	r.c.work(func() {
		img, id, err := r.fetchFrom(to, least)
		r.post(func() { r.fetched(img, id, err) })
	})
}

func (r *replicated) fetchFrom(to kafkaproto.NodeID, least int64) (*meta.Image, snapshotID, error) {
	ctx, cancel := context.WithCancel(r.ctx)
	defer cancel()
	silence := r.c.o.Clock.AfterFunc(commandTimeout, cancel) // A broker that hangs keeps its connections.
	defer silence.Stop()

	s, err := r.g.Transport.OpenStream(ctx, to, MethodImage, encodeAsk(least))
	if err != nil {
		return nil, snapshotID{}, err
	}
	img, id, err := readImage(watchedReader{s, silence})
	if err = errors.Join(err, s.Close()); err != nil {
		return nil, id, err
	}
	// It is kept before it is shown: after a restart the log alone would not do.
	data, err := encodeSnapshot(img, id.epoch, clock.Stamp(r.c.o.Clock))
	if err == nil {
		err = vfs.WriteFileAtomic(r.c.o.Store.Background(r.c.o.FS), path.Join(r.c.cut.Dir(), id.file()), data)
	}
	return img, id, err
}

// watchedReader restarts a timer at each read, so a slow transfer is not taken for a hung one.
type watchedReader struct {
	from    io.Reader
	silence clock.Timer
}

// Read implements io.Reader.
func (w watchedReader) Read(b []byte) (int, error) {
	w.silence.Reset(commandTimeout)
	return w.from.Read(b)
}

// fetched installs an image that came.
func (r *replicated) fetched(img *meta.Image, id snapshotID, err error) {
	r.fetching = false
	if errors.Is(err, meta.ErrNewerRelease) || errors.Is(err, kerr.UnsupportedVersion) {
		r.fail(fmt.Errorf("metadata snapshot from another broker: %w", err))
	}
	if r.core.failed != nil {
		return
	}
	r.c.o.Store.Jobs().Report(jobs.Job{Name: "snapshot_transfer"}, err)
	if err != nil {
		r.c.logger.Warn("failed to fetch a metadata snapshot from a peer; retrying", "error", err)
		r.fetchAt = r.c.o.Clock.Now().Add(fetchPause)
		r.c.o.Clock.AfterFunc(fetchPause, r.c.kick)
		return
	}
	if img.Version() <= r.core.image.Version() {
		return
	}
	r.c.logger.Info("loaded a metadata snapshot from a peer", "version", img.Version())
	r.epoch = id.epoch
	r.c.snap.last, r.c.snap.version, r.c.snap.bytes = &id, img.Version(), 0
	r.c.snap.failed = false
	r.advance(img, nil)
}

// memberLog is the log as snapshots see it: only the leader moves its start.
type memberLog struct {
	r   *replicated
	dir string
}

func (m memberLog) Dir() string                    { return m.dir }
func (m memberLog) Term() kafkaproto.LeaderEpoch   { return m.r.epoch }
func (m memberLog) Roll() error                    { return m.r.p.Roll() }
func (m memberLog) StartOffset() kafkaproto.Offset { return m.r.p.LogStart() }

// DeleteRecords has the log start moved, when this broker leads; another leader does so by its own snapshots. Nobody
// waits for it: the snapshot behind it is there, and the next one asks again.
func (m memberLog) DeleteRecords(to kafkaproto.Offset) error {
	if m.r.p.Leadership().Ready {
		m.r.p.MoveLogStart(to)
	}
	return nil
}
