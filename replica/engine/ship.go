package engine

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io"

	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/kafkaproto/jobs"
	"github.com/sluicelog/sluice/log/raftdata"
	"github.com/sluicelog/sluice/log/store"
	"github.com/sluicelog/sluice/replica/group"
	"github.com/sluicelog/sluice/replica/transport"
)

// A replica that has fallen behind raft's window gets the segments as files:
//
//	leader                                  follower
//	raft's MsgSnap, without files ────────► OpenStream(StreamSnapshot, request)
//	store.Export ◄──────────────────────────┘
//	   └─ stream: snapshot, manifest, bytes of the segments ──► store.Stage, Write, Finish
//	ReportSnapshot at the stream's end                          MsgSnap into raft, InstallSnapshot
//
// What goes wrong on the way is reported as a failure, and raft begins again.

// StreamSnapshot is the method of transport.OpenStream by which a follower asks for a group's files.
const StreamSnapshot uint16 = 1

const (
	requestSize = 1 + 16 + 4 + 8 // version u8 = 1 | topic id | partition i32 | follower's replica id u64
	snapLimit   = 1 << 20        // bytes of a snapshot's description
	listLimit   = 1 << 30        // bytes of a manifest, which holds the producers
	shipChunk   = 256 << 10
)

// shipTicks is how long a leader waits for a replica to read more of an open stream.
// A reader grants more credit after one round trip, so it need not follow the distance.
const shipTicks = 100

// announceTicks is how long a leader waits for a replica to open the stream. The announcement may have been lost, or
// ignored by a replica that was busy, so Raft then repeats it. A distant replica is too late for it, which
// does no harm: it ignores the repetition, and its stream continues.
const announceTicks = 3

// ship tells a replica that it must fetch files.
func (r *replicated) ship(m raftdata.Message) {
	node, ok := r.nodes[m.To]
	if !ok {
		r.g.ReportSnapshot(m.To, false)
		return
	}
	r.dropBacklog(m.To)
	if r.throttles(m.To) {
		r.transferTo(m.To) // the entries after the snapshot count from now
	}
	f := r.followers.edit(m.To)
	f.shipDeadline = max(f.shipDeadline, r.ticks+announceTicks)
	r.e.transport.Send(node, transport.Message{Group: r.p.id, Raft: m})
}

// giveUpShipping reports files that nobody fetched. The caller holds mu and leads.
func (r *replicated) giveUpShipping() {
	for _, f := range r.followers {
		if f.shipDeadline > 0 && r.ticks > f.shipDeadline {
			f.shipDeadline = 0
			r.g.ReportSnapshot(f.id, false)
		}
	}
}

// Stream answers a follower's request for files (transport.Handler).
func (e *Engine) Stream(ctx context.Context, _ kafkaproto.NodeID, body []byte) (io.ReadCloser, error) {
	if len(body) != requestSize || body[0] != 1 {
		return nil, kafkaproto.Corruptf("%d bytes are not a valid snapshot request", len(body))
	}
	id := kafkaproto.PartitionID{Topic: kafkaproto.TopicID(body[1:17]), Partition: int32(binary.BigEndian.Uint32(body[17:]))}
	r := e.group(id)
	if r == nil || !r.lead.Load().Leading {
		return nil, fmt.Errorf("snapshot of %s: this broker does not lead it", id)
	}
	x, err := r.p.log.Export()
	if err != nil {
		return nil, fmt.Errorf("snapshot of %s: %w", r.p.tp, err)
	}
	snap, err := group.MarshalSnapshot(x.Snapshot)
	if err != nil {
		x.Close()
		return nil, fmt.Errorf("snapshot of %s: %w", r.p.tp, err)
	}
	list := x.Manifest.Append(nil)
	head := binary.BigEndian.AppendUint32(nil, uint32(len(snap)))
	head = append(head, snap...)
	head = binary.BigEndian.AppendUint32(head, uint32(len(list)))
	to := binary.BigEndian.Uint64(body[21:])
	return &shipment{ctx: ctx, r: r, to: to, rate: r.newTransfer(to), x: x, head: append(head, list...)}, nil
}

// shipment is the leader's end of a stream of files.
type shipment struct {
	ctx  context.Context // of who reads
	r    *replicated
	to   uint64
	rate *transfer
	x    *store.Export
	head []byte // what is left of it
	at   int    // segment
	pos  int64  // in it
	sent int64  // of all segments
	done bool
}

// Read gives the head, then the segments.
func (s *shipment) Read(b []byte) (int, error) {
	s.alive()
	if len(s.head) > 0 {
		n := copy(b, s.head)
		s.head = s.head[n:]
		return n, nil
	}
	for s.at < len(s.x.Manifest.Segments) {
		if s.pos == s.x.Manifest.Segments[s.at].Size {
			s.at, s.pos = s.at+1, 0
			continue
		}
		size := min(int64(len(b)), s.x.Manifest.Segments[s.at].Size-s.pos)
		if err := s.r.e.await(s.ctx, func() bool { return s.rate.pass(size) }, s.alive); err != nil {
			return 0, err
		}
		n, err := s.x.ReadAt(s.at, b, s.pos)
		s.pos += int64(n)
		s.sent += int64(n)
		s.r.seen.noteShipped(s.to, s.sent)
		if n == 0 && err == nil {
			err = io.ErrUnexpectedEOF
		}
		if n > 0 {
			err = nil
		}
		return n, err
	}
	s.done = true
	return 0, io.EOF
}

// alive tells that the files are on their way still.
func (s *shipment) alive() {
	s.r.do(func(*group.Group) { s.r.followers.edit(s.to).shipDeadline = s.r.ticks + shipTicks })
}

// Close lets go of the files and tells raft how it went.
func (s *shipment) Close() error {
	s.x.Close()
	if !s.done {
		s.r.seen.noteShipped(s.to, 0)
	}
	s.r.do(func(g *group.Group) {
		s.r.followers.edit(s.to).shipDeadline = 0
		g.ReportSnapshot(s.to, s.done)
	})
	return nil
}

// snapshotFetch is a follower's transfer of the snapshot that the leader of a term has announced.
type snapshotFetch struct {
	term   uint64
	cancel context.CancelFunc
}

// fetch has files brought here. The caller holds mu.
func (r *replicated) fetch(m raftdata.Message) {
	node, ok := r.nodes[m.From]
	if !ok || m.Snapshot == nil || m.To != r.self || m.Term < r.g.Role().Term {
		return
	}
	if r.fetching != nil {
		if m.Term > r.fetching.term { // Raft would ignore the earlier snapshot, and its sender may hang.
			r.fetching.cancel()
		}
		return
	}
	if m.Snapshot.Metadata.Index <= r.g.Commit() {
		// A repeated announcement. Raft responds to an append below the commit index with that index.
		_ = r.g.Step(&transport.Message{Raft: raftdata.Message{Type: raftdata.MsgApp, From: m.From, To: m.To, Term: m.Term}})
		return
	}
	superseded, cancel := context.WithCancel(context.Background())
	r.fetching = &snapshotFetch{m.Term, cancel}
	r.e.spawn(func(ctx context.Context) {
		ctx, stop := context.WithCancel(ctx)
		defer stop()
		defer context.AfterFunc(superseded, stop)()

		staged, snap, err := r.receive(ctx, node)
		unwanted := errors.Is(err, errStillNeeded) || errors.Is(err, errReplicaRemoved) || superseded.Err() != nil
		if !unwanted {
			r.e.store.Jobs().Report(jobs.Job{Name: "snapshot_transfer", Partition: r.p.tp}, err)
		}
		if err != nil && !unwanted {
			r.e.retryLog.Warn("failed to fetch a snapshot; the leader will retry",
				"partition", r.p.tp.String(), "from", node, "error", err)
		}
		r.do(func(g *group.Group) {
			r.fetching = nil
			if err != nil && superseded.Err() != nil {
				return
			}
			if r.shortage.snapshotFailed = err != nil; err != nil {
				r.reportShortage()
				return
			}
			m.Snapshot = snap
			if err := g.StepSnapshot(m, staged); err != nil {
				r.e.retryLog.Warn("rejected a Raft snapshot; the replica lags until the leader retries",
					"partition", r.p.tp.String(), "error", err)
			}
		})
	})
}

var (
	errStillNeeded    = errors.New("the log may have the only copy of records that the snapshot omits")
	errReplicaRemoved = errors.New("the replica has left this broker")
)

// receive stages the files that node ships.
func (r *replicated) receive(ctx context.Context, node kafkaproto.NodeID) (*store.Staging, *raftdata.Snapshot, error) {
	body := append(make([]byte, 0, requestSize), 1)
	body = append(body, r.p.id.Topic[:]...)
	body = binary.BigEndian.AppendUint32(body, uint32(r.p.id.Partition))
	body = binary.BigEndian.AppendUint64(body, r.self)
	stream, err := r.e.files.OpenStream(ctx, node, StreamSnapshot, body)
	if err != nil {
		return nil, nil, err
	}
	defer stream.Close()
	raw, err := readSized(stream, snapLimit)
	if err != nil {
		return nil, nil, err
	}
	snap, err := group.ParseSnapshot(raw)
	if err != nil {
		return nil, nil, kafkaproto.Corruptf("snapshot of %s: %v", r.p.tp, err)
	}
	if raw, err = readSized(stream, listLimit); err != nil {
		return nil, nil, err
	}
	list, err := store.ParseManifest(raw)
	if err != nil {
		return nil, nil, err
	}
	if may := r.e.mayReplace; may != nil && !may(r.p.log, list) {
		return nil, nil, errStillNeeded
	}
	staged, err := r.p.log.Stage(list)
	if err != nil {
		return nil, nil, err
	}
	err = r.writeSegments(ctx, staged, list, stream)
	if err == nil {
		err = staged.Finish()
	}
	if err != nil {
		return nil, nil, errors.Join(err, staged.Discard())
	}
	return staged, &snap, nil
}

func (r *replicated) writeSegments(ctx context.Context, staged *store.Staging, list *store.Manifest, stream io.Reader) error {
	buf := make([]byte, shipChunk)
	for i, s := range list.Segments {
		for left := s.Size; left > 0; {
			n, err := io.ReadFull(stream, buf[:min(left, shipChunk)])
			if err == nil {
				// Only the leader knows the write rate, so only it limits a replica that restores redundancy.
				err = r.e.await(ctx, func() bool { return r.restores(r.self) || r.e.fetched.pass(r.e.clock.Now(), int64(n)) }, func() {})
			}
			if err != nil {
				return err
			}
			if r.e.group(r.p.id) != r { // A reassignment may have been stopped because this disk is filling.
				return errReplicaRemoved
			}
			if err := staged.Write(i, buf[:n]); err != nil {
				return err
			}
			left -= int64(n)
		}
	}
	if n, err := stream.Read(buf[:1]); n > 0 || !errors.Is(err, io.EOF) {
		return fmt.Errorf("snapshot stream does not end at its declared size: %w", err)
	}
	return nil
}

// readSized reads a length and that many bytes; memory grows with what arrives.
func readSized(r io.Reader, limit uint32) ([]byte, error) {
	var n [4]byte
	if _, err := io.ReadFull(r, n[:]); err != nil {
		return nil, err
	}
	size := binary.BigEndian.Uint32(n[:])
	if size > limit {
		return nil, kafkaproto.Corruptf("declared size of %d bytes exceeds the limit of %d", size, limit)
	}
	b, err := io.ReadAll(io.LimitReader(r, int64(size)))
	if err == nil && len(b) < int(size) {
		err = io.ErrUnexpectedEOF
	}
	return b, err
}
