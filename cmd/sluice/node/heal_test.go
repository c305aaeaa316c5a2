package node

import (
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/sluicelog/sluice/controller/meta"
	"github.com/sluicelog/sluice/controller/quorum"
	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/log/vfs"
	"github.com/sluicelog/sluice/replica/engine"
)

// damaging is three brokers with a topic t of one partition, on all of them, the first one preferred. It has several
// segments, and the keys of its records count from 0.
type damaging struct {
	*several
	id      kafkaproto.PartitionID
	client  *kgo.Client
	written int
}

func startDamaging(t *testing.T, settings map[string]string) *damaging {
	t.Helper()
	s := &damaging{several: startSeveral(t, 3, settings)}
	res, err := quorum.Call[meta.CreateTopicsResult](s.nodes[0].controller, meta.CreateTopics{Topics: []meta.NewTopic{{
		Name: "t", Partitions: -1, Replication: -1, Config: []meta.ConfigValue{{Name: "segment.bytes", Value: new("1048576")}},
		Assignment: []meta.Assignment{{Replicas: []kafkaproto.NodeID{1, 2, 3}}},
	}}})
	if err != nil || res.Topics[0].Err != nil {
		t.Fatal(err, res)
	}
	s.id = kafkaproto.PartitionID{Topic: res.Topics[0].ID}
	s.client = s.several.client(kgo.DefaultProduceTopic("t"), kgo.ProducerBatchCompression(kgo.NoCompression()))
	s.write(25)
	for i := range s.nodes { // the acknowledgements needed only two replicas
		s.healed(i, uint64(i+1))
	}
	return s
}

func (s *damaging) write(n int) {
	s.t.Helper()
	for range n {
		r := kgo.SliceRecord(make([]byte, 100<<10))
		r.Key = fmt.Append(nil, s.written)
		if err := s.client.ProduceSync(s.t.Context(), r).FirstErr(); err != nil {
			s.t.Fatal(err)
		}
		s.written++
	}
}

func (s *damaging) readAll() {
	s.t.Helper()
	r := s.several.client(kgo.ConsumeTopics("t"), kgo.ConsumeResetOffset(kgo.NewOffset().AtStart()))
	defer r.Close()
	for next := 0; next < s.written && s.t.Context().Err() == nil; {
		r.PollFetches(s.t.Context()).EachRecord(func(r *kgo.Record) {
			if string(r.Key) != fmt.Sprint(next) {
				s.t.Fatalf("record %s at the place of %d", r.Key, next)
			}
			next++
		})
	}
}

// damage flips a bit in the middle of the first segment while the broker is down. Its next start does not notice.
func (s *damaging) damage(i int) {
	s.t.Helper()
	s.stop(i)
	names := s.segments(i)
	b, err := os.ReadFile(names[0])
	if err != nil {
		s.t.Fatal(err)
	}
	b[len(b)/2] ^= 1
	if err := os.WriteFile(names[0], b, 0o644); err != nil {
		s.t.Fatal(err)
	}
	s.start(i)
	s.until("the replica is there", func(*meta.Image) bool {
		p := s.at(i)
		return p != nil && p.LogEnd() == kafkaproto.Offset(s.written)
	})
}

// cut takes the end of a log away while the broker is down. Its next start notices.
func (s *damaging) cut(i int) {
	s.t.Helper()
	s.stop(i)
	names := s.segments(i)
	if err := os.Truncate(names[len(names)-1], 10); err != nil {
		s.t.Fatal(err)
	}
	s.start(i)
}

func (s *damaging) segments(i int) []string {
	s.t.Helper()
	names, err := filepath.Glob(filepath.Join(s.dirs[i], "t-0", "*.log"))
	if err != nil || len(names) < 2 {
		s.t.Fatal(names, err)
	}
	return names
}

func (s *damaging) at(i int) *engine.Partition { return s.nodes[i].engine.ByID(s.id) }

// notice has a broker read all that it has, as the leader would for clients.
func (s *damaging) notice(i int) {
	s.t.Helper()
	if _, err := s.at(i).Log().Read(0, 1<<20, 1<<20, true); !kafkaproto.IsCorrupt(err) {
		s.t.Errorf("nothing is damaged: %v", err)
	}
}

// lead has the first broker lead, which it would by itself some seconds later.
func (s *damaging) lead() {
	s.t.Helper()
	s.until("the first broker leads", func(*meta.Image) bool {
		for i := range s.nodes[1:] {
			if s.at(i + 1).Leadership().Leading {
				s.nodes[i+1].engine.Elect(s.t.Context(), []engine.Election{{Partition: s.id, To: 1}})
			}
		}
		return s.at(0) != nil && s.at(0).Leadership().Ready
	})
}

// healed waits until a broker has a new replica with everything.
func (s *damaging) healed(i int, replica uint64) {
	s.t.Helper()
	s.until(fmt.Sprintf("broker %d is healed", i+1), func(img *meta.Image) bool {
		part, p := img.Topic("t").Partitions[0], s.at(i)
		return part.Settled() && part.Replicas[i] == (meta.Replica{ID: replica, Node: kafkaproto.NodeID(i + 1)}) &&
			p != nil && p.Replica() == replica && p.Offline() == nil && p.LogEnd() == kafkaproto.Offset(s.written)
	})
}

// TestDamagedReplicaHeals is G18: a bit flips in a sealed segment of the leader, then of a follower. Readers get all
// records and writers go on; the damaged replica is made anew under another id, and can lead again.
func TestDamagedReplicaHeals(t *testing.T) {
	isolated(t, func(t *testing.T) {
		s := startDamaging(t, nil)
		s.damage(0)
		s.lead()
		s.readAll()
		s.write(1)
		s.healed(0, 4)
		s.lead()

		s.damage(2)
		s.notice(2)
		s.write(1)
		s.healed(2, 5)

		s.lead()
		s.cut(0)
		s.write(1)
		s.healed(0, 6)
		s.lead()
		s.readAll()
		if voters := s.at(0).Members().Voters; !slices.Equal(voters, []uint64{2, 5, 6}) {
			t.Errorf("voters %v", voters)
		}
	})
}

// TestScrub: a bit flips under a follower that runs, in a segment that nobody reads. It is found all the same, and healed.
func TestScrub(t *testing.T) {
	isolated(t, func(t *testing.T) {
		s := startDamaging(t, map[string]string{"sluice.scrub.interval.ms": "100"})
		f, err := os.OpenFile(s.segments(2)[0], os.O_RDWR, 0)
		if err != nil {
			t.Fatal(err)
		}
		defer f.Close()
		if _, err := f.WriteAt([]byte{1}, 300<<10); err != nil { // zeros were there
			t.Fatal(err)
		}
		s.healed(2, 4)
	})
}

// TestUnusableReplica: a follower's disk fails a write that cannot be taken back. Nothing is written behind that, so that
// the replica lacks nothing more; but it counts as out of sync, until its broker was restarted.
func TestUnusableReplica(t *testing.T) {
	isolated(t, func(t *testing.T) {
		s := startDamaging(t, map[string]string{"sluice.http.listeners": "127.0.0.1:0"})
		disk := vfs.Inject(vfs.OS())
		s.stop(2)
		s.disk = disk
		s.start(2)
		s.disk = nil
		s.write(1)
		s.lead()
		want := map[string]float64{
			"kafka_server_replicamanager_offlinereplicacount": 0, "kafka_server_replicamanager_underreplicatedpartitions": 0,
			`kafka_topic_partition_in_sync_replica{partition="0",topic="t"}`: 3,
		}
		becomes(t, s.nodes, want, nil)
		disk.Hook(func(op vfs.Op, name string) error {
			if op&(vfs.OpWrite|vfs.OpTruncate) != 0 && strings.Contains(name, "/t-0/") {
				return syscall.EIO
			}
			return nil
		})
		s.write(1)
		becomes(t, s.nodes, map[string]float64{
			"kafka_server_replicamanager_offlinereplicacount": 1, "kafka_server_replicamanager_underreplicatedpartitions": 1,
			`kafka_topic_partition_in_sync_replica{partition="0",topic="t"}`: 2,
		}, nil)
		if code, why := safeToRestart(t, s.nodes[1], ""); code == http.StatusOK {
			t.Errorf("the only other replica can be spared: %+v", why)
		}
		if _, text := readyz(t, s.nodes[2]); !strings.Contains(text, "1 offline") {
			t.Errorf("/readyz does not tell of it:\n%s", text)
		}
		s.stop(2)
		s.start(2)
		becomes(t, s.nodes, want, nil)
	})
}

// TestUnopenedReplica: a replica that cannot even be opened, on a broker that lives, counts as out of sync though nobody
// writes, until its broker was restarted.
func TestUnopenedReplica(t *testing.T) {
	isolated(t, func(t *testing.T) {
		s := startDamaging(t, map[string]string{"sluice.http.listeners": "127.0.0.1:0"})
		s.lead()
		inSync := func(n float64) {
			t.Helper()
			becomes(t, s.nodes, map[string]float64{`kafka_topic_partition_in_sync_replica{partition="0",topic="t"}`: n}, nil)
		}
		inSync(3)
		s.stop(2)
		disk := vfs.Inject(vfs.OS())
		disk.Hook(func(op vfs.Op, name string) error {
			if op == vfs.OpOpen && strings.Contains(name, "/t-0/") {
				return syscall.EIO
			}
			return nil
		})
		s.disk = disk
		s.start(2)
		s.disk = nil
		if s.at(2) != nil {
			t.Fatal("the replica was opened")
		}
		for range 2 { // the first may be from before the leader has heard that the broker is back
			inSync(2)
			time.Sleep(time.Second) // one round of reports to the leader
		}
		s.stop(2)
		s.start(2)
		inSync(3)
	})
}

// TestLostJournal: a broker of several that has forgotten its votes rejoins as a new incarnation, once.
func TestLostJournal(t *testing.T) {
	isolated(t, func(t *testing.T) {
		s := startSeveral(t, 3, nil)
		old := s.nodes[2].controller.Identity()
		s.stop(2)
		if err := os.RemoveAll(filepath.Join(s.dirs[2], "journal")); err != nil {
			t.Fatal(err)
		}
		s.start(2)
		next := s.nodes[2].controller.Identity()
		s.stop(2)
		s.start(2)
		if last := s.nodes[2].controller.Identity(); next.NodeID != old.NodeID || next.Directory == old.Directory || last != next {
			t.Errorf("identities %+v, %+v, %+v", old, next, last)
		}
	})
}
