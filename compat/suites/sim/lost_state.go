package sim

import (
	"errors"
	"fmt"
	"maps"
	"path"
	"slices"
	"time"

	"github.com/sluicelog/sluice/controller/meta"
	"github.com/sluicelog/sluice/controller/quorum"
	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/log/raftdata"
	"github.com/sluicelog/sluice/log/vfs"
	"github.com/sluicelog/sluice/replica/transport"
)

// stateLoss is a way in which a stopped broker loses state.
type stateLoss string

const (
	emptyDisk       stateLoss = "empty disk"
	olderCopy       stateLoss = "older copy"
	missingJournal  stateLoss = "missing journal"
	missingMetadata stateLoss = "missing metadata log"
	missingReplica  stateLoss = "missing partition directory"
)

var stateLosses = []stateLoss{emptyDisk, olderCopy, missingJournal, missingMetadata, missingReplica}

// rejoiner stands in for the join request of a broker that has lost state, because that request blocks.
type rejoiner struct {
	directory string                 // empty while the broker has its first directory id
	pending   *quorum.StateLostError // nil unless the broker waits to be admitted
	expected  bool                   // the broker was made to lose state
	outdated  bool                   // the disk lacks the latest start, which the join request would reveal
	retryAt   time.Time
}

// membership returns the broker's identity and the peers that it knows.
func (b *Broker) membership() quorum.Membership {
	m := b.w.membership(b.node)
	if b.rejoin.directory != "" {
		m.Identity.Directory = b.rejoin.directory
	}
	return m
}

// retired ends the process if the error reports lost state.
func (b *Broker) retired(err error) bool {
	if !errors.As(err, &b.rejoin.pending) {
		return false
	}
	if !b.rejoin.expected {
		b.w.fail("amnesia", "%s has an intact disk, but reports: %v", b, err)
	}
	b.w.note("%d: %v", b.node, err)
	b.crash(vfs.KillCrash)
	return true
}

// admitted reports whether the broker may start. If not, it asks another broker to register its new directory id.
func (b *Broker) admitted() bool {
	w, r := b.w, &b.rejoin
	if r.pending == nil {
		return true
	}
	old := w.newest.Node(b.node)
	if old.Directory == r.pending.Successor {
		*r = rejoiner{directory: old.Directory}
		return true
	}
	if via := w.brokers[w.rng.IntN(len(w.brokers))]; via.serving() && w.clock.Now().After(r.retryAt) {
		r.retryAt = w.clock.Now().Add(2 * tick)
		w.command(via, meta.ChangeBroker{ID: b.node, Change: meta.FenceBroker, Epoch: old.Epoch}, fmt.Sprint("fence ", b.node))
		w.command(via, meta.ReplaceBroker{
			Broker: meta.RegisterBroker{ID: b.node, Directory: r.pending.Successor, Peer: old.Peer, Features: old.Features, Role: old.Role},
			Epoch:  old.Epoch, KeepReplicas: r.pending.MetadataOnly && !r.outdated,
		}, fmt.Sprint("replace ", b.node))
	}
	return false
}

type replicaKey struct {
	partition kafkaproto.PartitionID
	id        uint64
}

// amnesia makes brokers lose state, and checks that a replica never votes after losing what it has acknowledged.
type amnesia struct {
	w            *World
	acknowledged map[replicaKey]kafkaproto.NodeID
	forgot       map[replicaKey]kafkaproto.NodeID
}

// loseState injects one loss after the other, amid the other faults. The world must be at feature level 5.
func (w *World) loseState(losses ...stateLoss) {
	a := amnesia{w, map[replicaKey]kafkaproto.NodeID{}, map[replicaKey]kafkaproto.NodeID{}}
	mood := w.mood
	defer func() { w.mood, w.drop, w.healing = mood, nil, false }()
	w.mood.Move, w.drop = 0, a.observe // a random reassignment could leave the victim with the only replica
	w.Heal()
	for _, p := range w.parts {
		w.reassign(w.brokers[0], p, w.pick(max(3, w.factor(3))))
	}
	for _, loss := range losses {
		victim := w.brokers[w.rng.IntN(len(w.brokers))]
		a.heal()
		victim.crash(vfs.KillCrash)
		backup := vfs.PowerLoss(w.rng.Uint64())
		a.must(errors.Join(copyTree(backup, victim.disk, "/data"), backup.SyncFS("/data")))
		a.heal()
		a.live(100, victim)
		victim.crash(vfs.PowerCrash)
		a.lose(victim, loss, backup)
		a.live(250, victim)
	}
	a.heal()
}

// live runs with faults and reassignments. A supervisor restarts the victim.
func (a *amnesia) live(steps int, victim *Broker) {
	w := a.w
	w.healing = false
	for range steps {
		w.Step()
		if !victim.up && w.chance(200) {
			victim.start()
		}
		if via := w.brokers[w.rng.IntN(len(w.brokers))]; via.serving() && w.chance(5) {
			w.reassign(via, w.parts[w.rng.IntN(len(w.parts))], w.pick(3))
		}
	}
}

// heal waits until the cluster tolerates the next loss.
func (a *amnesia) heal() {
	w := a.w
	w.Heal()
	rested := w.clock.Now().Add(2 * time.Second)
	complete := w.await(func() bool {
		return w.clock.Now().After(rested) && !slices.ContainsFunc(w.brokers, func(b *Broker) bool {
			voters := b.engine.ByID(w.meta.id).Members().Voters
			return len(voters) < 3 || slices.ContainsFunc(voters, func(id uint64) bool { return a.forgot[replicaKey{w.meta.id, id}] != 0 })
		})
	})
	if !complete {
		w.fail("heals", "the metadata quorum is incomplete\n%s", w.state())
	}
	w.Heal()
}

func (a *amnesia) lose(b *Broker, loss stateLoss, backup *vfs.PowerFS) {
	w := a.w
	w.note("%d: %s", b.node, loss)
	b.rejoin.expected = loss != missingReplica
	var only *Part
	switch loss {
	case emptyDisk:
		b.disk = vfs.PowerLoss(w.rng.Uint64())
		id := kafkaproto.TopicID{7, byte(b.node), byte(b.boot >> 8), byte(b.boot), 6: 0x40, 8: 0x80}
		b.rejoin.pending = &quorum.StateLostError{Successor: id.String()}
	case olderCopy:
		b.disk, b.rejoin.outdated = backup, true
	case missingJournal:
		a.must(b.disk.RemoveAll("/data/journal"))
	case missingMetadata:
		only = w.meta
	case missingReplica:
		only = w.parts[w.rng.IntN(len(w.parts))]
	}
	if loss == emptyDisk || loss == olderCopy || loss == missingWAL {
		if inUse := a.replaceWALDisk(b); loss == missingWAL && !inUse { // the broker was still starting
			b.rejoin.expected = false
			return
		}
	}
	if only != nil {
		a.must(b.disk.RemoveAll(path.Join("/data", only.tp.String())))
	}
	if err := b.disk.SyncFS("/"); err != nil { // it reports an earlier injected failure once
		a.must(b.disk.SyncFS("/"))
	}
	lost := maps.Clone(a.acknowledged)
	maps.DeleteFunc(lost, func(k replicaKey, n kafkaproto.NodeID) bool {
		return n != b.node || only != nil && k.partition != only.id
	})
	maps.Copy(a.forgot, lost)
}

// observe sees every Raft message and drops none.
func (a *amnesia) observe(p transport.Packet) bool {
	m := &p.Message.Raft
	key := replicaKey{p.Message.Group, m.From}
	switch {
	case m.Reject:
	case m.Type == raftdata.MsgApp, m.Type == raftdata.MsgAppResp:
		a.acknowledged[key] = p.From
	case (m.Type == raftdata.MsgVote || m.Type == raftdata.MsgVoteResp) && a.forgot[key] != 0:
		// The sender holds its locks here.
		a.w.clock.AfterFunc(0, func() { a.w.fail("amnesia", "replica %v on %d has lost state and votes", key, p.From) })
	}
	return false
}

func (a *amnesia) must(err error) {
	if err != nil {
		a.w.fail("amnesia", "set-up: %v", err)
	}
}

func copyTree(to, from vfs.FS, dir string) error {
	entries, err := from.ReadDir(dir)
	errs := []error{err, to.MkdirAll(dir, 0o755)}
	for _, e := range entries {
		name := path.Join(dir, e.Name())
		if e.IsDir() {
			errs = append(errs, copyTree(to, from, name))
			continue
		}
		data, err := vfs.ReadFile(from, name, 1<<30)
		errs = append(errs, err, vfs.WriteFileAtomic(to, name, data))
	}
	return errors.Join(errs...)
}
