package store

import (
	"fmt"
	"math"
	"os/exec"
	"path/filepath"
	"reflect"
	"strings"
	"testing"
	"unsafe"

	"github.com/cockroachdb/datadriven"
	"go.etcd.io/raft/v3"
	pb "go.etcd.io/raft/v3/raftpb"
	"go.etcd.io/raft/v3/rafttest"

	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/kafkaproto/batch"
	"github.com/sluicelog/sluice/kafkaproto/clock"
	"github.com/sluicelog/sluice/log/journal"
	"github.com/sluicelog/sluice/log/producer"
	"github.com/sluicelog/sluice/log/raftdata"
	"github.com/sluicelog/sluice/log/raftproto"
	"github.com/sluicelog/sluice/log/segment"
	"github.com/sluicelog/sluice/log/vfs"
)

// scripted is a log as raft's own scripts want their storage: entries have payloads, where ours have
// descriptors of batches. Each payload is wrapped as a batch of one record, written, and unwrapped again.
//
//	script ── RawNode ── Append("foo") ──► batch with the record "foo" ──► AppendEntries
//	            ▲                                                            │
//	            └──── Entries: "foo" ◄── its value ◄── ReadEntries ◄── descriptor
//
// What a script wants of compaction is met with a segment for each batch.
type scripted struct {
	t    *testing.T
	env  *rafttest.InteractionEnv
	id   uint64
	fs   *vfs.PowerFS
	s    *Store
	l    *Log
	hard *pb.HardState
	conf *pb.ConfState // at the start
}

var _ rafttest.Storage = (*scripted)(nil)

// newScripted makes the log of a node that begins as mem does: with a snapshot, or with nothing.
func newScripted(t *testing.T, env *rafttest.InteractionEnv, id uint64, mem raft.Storage) *scripted {
	n := &scripted{t: t, env: env, id: id, fs: vfs.PowerLoss(id)}
	must := func(err error) {
		if err != nil {
			t.Fatal(err)
		}
	}
	var err error
	_, n.conf, err = mem.InitialState()
	must(err)
	n.open(raftproto.ToConfState(n.conf))
	first, err := mem.FirstIndex()
	must(err)
	if first > 1 {
		term, err := mem.Term(first - 1)
		must(err)
		must(n.ApplySnapshot(&pb.Snapshot{Metadata: &pb.SnapshotMetadata{Index: new(first - 1), Term: &term, ConfState: n.conf}}))
	}
	return n
}

func (n *scripted) open(conf journal.ConfState) {
	n.t.Helper()
	n.s = openStore(n.t, testOptions(n.t, n.fs, clock.NewManual(testStart)))
	var err error
	if n.l, err = n.s.OpenLog(testID(1), testTP(1), Config{Strict: true}); err != nil {
		n.t.Fatal(err)
	}
	if len(conf.Voters) == 0 { // a node that is to be told: our logs have a configuration from the beginning
		conf.Voters = []uint64{math.MaxUint64}
	}
	if err := n.l.StartReplica(conf); err != nil {
		n.t.Fatal(err)
	}
}

// InitialState leaves out what our log adds: its term is not below that of its entries.
func (n *scripted) InitialState() (*pb.HardState, *pb.ConfState, error) { return n.hard, n.conf, nil }

func (n *scripted) FirstIndex() (uint64, error)   { return n.l.RaftStorage().FirstIndex() }
func (n *scripted) LastIndex() (uint64, error)    { return n.l.RaftStorage().LastIndex() }
func (n *scripted) Term(i uint64) (uint64, error) { return n.l.RaftStorage().Term(i) }
func (n *scripted) SetHardState(hs *pb.HardState) error {
	n.hard = hs
	return n.durable(n.l.SaveHardState(journal.HardState{Term: hs.GetTerm(), Vote: hs.GetVote(), Commit: hs.GetCommit()}))
}

// Snapshot is the newest one that the script's state machine has, as with raft's own storage.
func (n *scripted) Snapshot() (*pb.Snapshot, error) {
	all := n.env.Nodes[n.id-1].History
	return all[len(all)-1], nil
}

func (n *scripted) durable(_ Ticket, err error) error {
	if err != nil {
		return err
	}
	return n.l.Flush()
}

func (n *scripted) Entries(lo, hi, maxSize uint64) ([]*pb.Entry, error) {
	ents, err := n.l.RaftStorage().Entries(lo, hi, math.MaxUint64)
	if err != nil {
		return nil, err
	}
	size := uint64(0)
	for i := range ents {
		e, d, err := EntryOf(ents[i])
		if err != nil {
			return nil, err
		}
		switch e.Kind {
		case EntryData:
			ents[i].Data = n.value(d, e.Term)
		case EntryNoop, EntryLogStart:
			ents[i].Data = nil
		}
		if size += uint64(raftproto.EntrySize(&ents[i])); i > 0 && size > maxSize {
			return raftproto.FromEntries(ents[:i]), nil
		}
	}
	return raftproto.FromEntries(ents), nil
}

// value is the record of the batch that an entry stands for.
func (n *scripted) value(d Descriptor, term uint64) (value []byte) {
	n.t.Helper()
	r, err := n.l.ReadEntries(d.Base, int(d.Size), d.Next())
	if err != nil {
		n.t.Fatal(err)
	}
	defer r.Release()
	buf := make([]byte, r.Len)
	if _, err := r.File.ReadAt(buf, r.Pos); err != nil {
		n.t.Fatal(err)
	}
	b, err := batch.First(buf)
	if err == nil && (b.BaseOffset() != d.Base || uint64(b.LeaderEpoch()) != term) {
		err = fmt.Errorf("batch at %d of epoch %d, not at %d of %d", b.BaseOffset(), b.LeaderEpoch(), d.Base, term)
	}
	if err == nil {
		err = b.Each(1<<20, func(rec *batch.Record) (bool, error) {
			value = append([]byte{}, rec.Value...)
			return true, nil
		})
	}
	if err != nil {
		n.t.Fatal(err)
	}
	return value
}

func wrapped(value []byte, at kafkaproto.Offset, term uint64) batch.Batch {
	bb := batch.NewBuilder(batch.BuilderOptions{})
	bb.Add(batch.Record{Timestamp: 1, Value: value})
	b, err := bb.Build()
	if err != nil {
		panic(err)
	}
	b.SetBaseOffset(at)
	b.SetLeaderEpoch(kafkaproto.LeaderEpoch(term))
	return b
}

func (n *scripted) Append(ents []*pb.Entry) error {
	for _, re := range raftproto.ToEntries(ents) { // one by one: offsets are those of the log as it is then
		e := Entry{Index: re.Index, Term: re.Term, Data: re.Data}
		switch {
		case re.Type == raftdata.EntryConfChange:
			e.Kind = EntryConf
		case re.Type == raftdata.EntryConfChangeV2:
			e.Kind = EntryConfV2
		case len(re.Data) == 0:
			e.Kind = EntryNoop
		default:
			at, err := n.offsetOf(re.Index)
			if err != nil {
				return err
			}
			e.Kind, e.Data, e.Batch = EntryData, nil, wrapped(re.Data, at, re.Term)
		}
		if err := n.durable(n.l.AppendEntries([]Entry{e})); err != nil {
			return err
		}
		if e.Kind == EntryData {
			if err := n.l.Roll(); err != nil {
				return err
			}
		}
	}
	return nil
}

// offsetOf is where the batch of an entry stands that is written now, perhaps in the place of another.
func (n *scripted) offsetOf(index uint64) (kafkaproto.Offset, error) {
	if last, _ := n.LastIndex(); index > last {
		return n.l.EndOffset(), nil
	}
	return n.l.startOfEntry(n.l.raft.view.Load(), index)
}

// ApplySnapshot installs files with one batch, whose record is the script's content. Its offset is the index:
// each node counts its own offsets, and none can be above.
func (n *scripted) ApplySnapshot(snap *pb.Snapshot) error {
	meta := raftproto.ToSnapshot(snap).Metadata
	next := kafkaproto.Offset(meta.Index)
	b := wrapped(snap.Data, next-1, meta.Term)
	producers := producer.New(producer.Options{})
	producers.Commit(next)
	stage, err := n.l.Stage(&Manifest{
		Index: meta.Index, Term: meta.Term, Next: next, LogStart: next - 1,
		Segments:  []SnapshotSegment{{Base: next - 1, Next: next, Size: int64(len(b))}},
		Epochs:    []segment.EpochStart{{Epoch: kafkaproto.LeaderEpoch(meta.Term), Start: next - 1}},
		Producers: producers.Snapshot(next),
	})
	if err == nil {
		err = stage.Write(0, b)
	}
	if err == nil {
		err = stage.Finish()
	}
	if err != nil {
		return err
	}
	_, err = n.l.InstallSnapshot(raftdata.Snapshot{Data: SnapshotRef{Next: next, LogStart: next - 1}.Append(nil), Metadata: meta}, stage)
	return err
}

// Compact has the log forget the entries up to index, by deleting the records that they stand for.
func (n *scripted) Compact(index uint64) error {
	last, err := n.LastIndex()
	if err != nil {
		return err
	}
	commit := min(n.hard.GetCommit(), last)
	for _, h := range n.env.Nodes[n.id-1].History {
		if h.GetMetadata().GetIndex() == commit {
			if err := n.durable(n.l.SaveConf(commit, raftproto.ToConfState(h.GetMetadata().GetConfState()))); err != nil {
				return err
			}
		}
	}
	g := n.l.raft.view.Load()
	hw, err := n.l.endOfPrefix(g, commit, last)
	if err != nil {
		return err
	}
	n.l.CommitEntries(commit, hw)
	start, err := n.l.endOfPrefix(g, index, last)
	if err != nil {
		return err
	}
	n.l.raiseStart(start)
	n.l.dirMu.Lock()
	defer n.l.dirMu.Unlock()
	return n.l.deleteSegments(n.s.nowMs())
}

// check restarts the log after a power loss: all was synced, so all is there.
func (n *scripted) check() {
	n.t.Helper()
	all := func() string {
		first, _ := n.FirstIndex()
		last, _ := n.LastIndex()
		ents, err := n.Entries(first, last+1, math.MaxUint64)
		if err != nil && last >= first {
			n.t.Fatal(err)
		}
		term, err := n.Term(last)
		return fmt.Sprint(first, last, term, err, "\n", raft.DescribeEntries(ents, nil))
	}
	before := all()
	n.fs = n.fs.Crash(vfs.PowerCrash)
	_ = n.s.Close() // it has crashed
	n.open(journal.ConfState{})
	if after := all(); after != before {
		n.t.Errorf("node %d had\n%s, and after a power loss\n%s", n.id, before, after)
	}
	closeStore(n.t, n.s)
}

// setElectionTimeout reaches into raft, as its own tests do: it gives no other way.
func setElectionTimeout(rn *raft.RawNode, ticks int) {
	f := reflect.ValueOf(rn).Elem().FieldByName("raft").Elem().FieldByName("randomizedElectionTimeout")
	*(*int)(unsafe.Pointer(f.UnsafeAddr())) = ticks
}

// notOurs are the scripts that cannot run over our log, and why.
var notOurs = map[string]string{
	"snapshot_succeed_via_app_resp": "it compacts a no-op away that no record follows, and our window moves with segments; " +
		"snapshot_succeed_via_app_resp_behind has the same with records",
}

// TestRaftScripts runs raft's own data-driven tests, as its release has them, over our log: what the nodes
// say and do must be, to the letter, what it is over raft's storage in memory.
func TestRaftScripts(t *testing.T) {
	dir, err := exec.Command("go", "list", "-m", "-f", "{{.Dir}}", "go.etcd.io/raft/v3").Output()
	if err != nil {
		t.Fatal(err)
	}
	scripts, err := filepath.Glob(filepath.Join(strings.TrimSpace(string(dir)), "testdata", "*.txt"))
	if err != nil || len(scripts) < 25 {
		t.Fatalf("%d scripts, %v", len(scripts), err)
	}
	for _, script := range scripts {
		name := strings.TrimSuffix(filepath.Base(script), ".txt")
		t.Run(name, func(t *testing.T) {
			if why := notOurs[name]; why != "" {
				t.Skip(why)
			}
			var env *rafttest.InteractionEnv
			var logs []*scripted
			env = rafttest.NewInteractionEnv(&rafttest.InteractionOpts{
				SetRandomizedElectionTimeout: setElectionTimeout,
				OnConfig: func(c *raft.Config) {
					n := newScripted(t, env, c.ID, c.Storage)
					logs, c.Storage = append(logs, n), n
				},
			})
			datadriven.RunTest(t, script, func(t *testing.T, d *datadriven.TestData) string {
				out := env.Handle(t, *d)
				for i := range env.Nodes { // add-nodes gives them a storage in memory
					env.Nodes[i].Storage = logs[i]
				}
				return out
			})
			for _, n := range logs {
				n.check()
			}
		})
	}
}
