package kraft

import (
	"archive/zip"
	"fmt"
	"io/fs"
	"log/slog"
	"path"
	"slices"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kbin"

	"github.com/sluicelog/sluice/controller/config"
	"github.com/sluicelog/sluice/controller/meta"
	"github.com/sluicelog/sluice/controller/quorum"
	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/kafkaproto/batch"
	"github.com/sluicelog/sluice/kafkaproto/clock"
	"github.com/sluicelog/sluice/log/store"
	"github.com/sluicelog/sluice/log/vfs"
)

const (
	dataDir      = "/data"
	firstSegment = "/00000000000000000000.log"
	metadataDir  = "__cluster_metadata-0"
)

var ordersID = kafkaproto.TopicID{0xf8, 15: 9} // its text starts with a dash, unlike any id that Sluice generates

func i32(n int32) []byte   { return kbin.AppendInt32(nil, n) }
func text(s string) []byte { return kbin.AppendCompactString(nil, s) }

func record(kind byte, fields ...[]byte) []byte {
	return slices.Concat([]byte{1, kind, 0}, slices.Concat(fields...), []byte{0})
}

func partitionRecord(number, broker int32) []byte {
	list := append([]byte{2}, i32(broker)...)
	return record(3, i32(number), ordersID[:], list, list, []byte{1, 1}, i32(broker), i32(20), i32(0))
}

func configRecord(kind byte, of, name, value string) []byte {
	return record(4, []byte{kind}, text(of), text(name), text(value))
}

func denyRecord(id byte, principal string) []byte {
	return record(18, make([]byte, 15), []byte{id, 2}, text("orders"), []byte{3}, text(principal), text("*"), []byte{3, 2})
}

func clusterRecords() [][]byte {
	key := kbin.AppendCompactBytes(nil, make([]byte, 32))
	return [][]byte{
		record(0, i32(7)), record(beginTransaction), record(2, text("orders"), ordersID[:]),
		partitionRecord(0, 7), partitionRecord(1, 7), record(endTransaction),
		record(5, i32(0), ordersID[:], []byte{1, 1, 4}, i32(-1)),
		record(beginTransaction), record(9, ordersID[:]), record(abortTransaction),
		configRecord(2, "orders", "retention.ms", "-1"), configRecord(4, "", "log.retention.bytes", "123456789"),
		record(15, i32(7), make([]byte, 8), kbin.AppendInt64(nil, 5000)),
		denyRecord(1, "User:eve"), denyRecord(2, "User:bob"), record(19, make([]byte, 15), []byte{2}),
		record(11, text("alice"), []byte{1}, key, key, key, i32(4096)),
		record(14, []byte{2}, text("user"), []byte{0, 0}, text("producer_byte_rate"), kbin.AppendFloat64(nil, 1e9), []byte{0}),
	}
}

func batchAt(offset kafkaproto.Offset, values ...[]byte) batch.Batch {
	b := batch.NewBuilder(batch.BuilderOptions{BaseOffset: offset})
	for _, v := range values {
		b.Add(batch.Record{Timestamp: 1, Key: []byte{0, 0, 0, 1, 'k'}, Value: v})
	}
	built, err := b.Build()
	if err != nil {
		panic(err)
	}
	return built
}

// directory is a small Kafka data directory. compat/suites/mirror tests those that a real broker writes.
type directory struct {
	t  *testing.T
	fs *vfs.PowerFS
}

func newDirectory(t *testing.T, seed uint64, extra ...[]byte) *directory {
	d, v := &directory{t, vfs.PowerLoss(seed)}, []byte("v")
	d.write("meta.properties", []byte("version=1\nnode.id=7\ncluster.id=MkU3OEVBNTcwNTJENDM2Qk\ndirectory.id=AkU3OEVBNTcwNTJENDM2Qg\n"))
	d.write(metadataDir+firstSegment, batchAt(0, append(clusterRecords(), extra...)...))
	d.write("log-start-offset-checkpoint", []byte("0\n1\norders 0 1\n"))
	d.write("recovery-point-offset-checkpoint", []byte("0\n1\norders 0 12\n"))
	d.write("orders-0"+firstSegment, slices.Concat(batchAt(0, v, v), batchAt(5, v)))
	d.write("orders-0/00000000000000000010.log", batchAt(10, v, v))
	d.write("orders-1/00000000000000000040.log", nil)
	d.setID("orders-0", ordersID)
	d.setID("orders-1", ordersID)
	d.check(d.fs.SyncFS(dataDir))
	return d
}

func (d *directory) check(err error) {
	d.t.Helper()
	if err != nil {
		d.t.Fatal(err)
	}
}

func (d *directory) write(name string, data []byte) {
	name = path.Join(dataDir, name)
	d.check(d.fs.MkdirAll(path.Dir(name), 0o755))
	d.check(vfs.WriteFileAtomic(d.fs, name, data))
}

func (d *directory) setID(partition string, id kafkaproto.TopicID) {
	d.write(partition+"/partition.metadata", fmt.Appendf(nil, "version: 0\ntopic_id: %s", id))
}

func (d *directory) contents(dir string) (all []string) {
	entries, err := d.fs.ReadDir(dir)
	d.check(err)
	for _, e := range entries {
		name := path.Join(dir, e.Name())
		if all = append(all, name); e.IsDir() {
			all = append(all, d.contents(name)...)
			continue
		}
		data, err := vfs.ReadFile(d.fs, name, maxBytes)
		d.check(err)
		all = append(all, string(data))
	}
	return all
}

func options(fsys vfs.FS) store.Options {
	o := store.Options{FS: fsys, Dir: dataDir, Clock: clock.NewManual(time.Unix(1, 0)), Logger: slog.New(slog.DiscardHandler)}
	o.Journal.ExtendBytes = 4 << 10
	return o
}

// serve opens the store and the controller as a broker does.
func (d *directory) serve(use func(*store.Store, *quorum.Controller)) {
	o := options(d.fs)
	s, err := store.Open(o)
	d.check(err)
	static, _, err := config.NewStatic()
	d.check(err)
	c, err := quorum.Open(quorum.Options{Store: s, FS: d.fs, Dir: dataDir, Config: config.NewResolver(static), Clock: o.Clock, Logger: o.Logger})
	d.check(err)
	use(s, c)
	d.check(c.Close())
	d.check(s.Close())
}

func (d *directory) lead(s *store.Store, t *meta.Topic, n int32) *store.Log {
	l, err := s.OpenLog(kafkaproto.PartitionID{Topic: t.ID, Partition: n}, kafkaproto.TopicPartition{Topic: t.Name, Partition: n},
		store.Config{RetentionAge: -1, RetentionBytes: -1})
	d.check(err)
	d.check(l.Offline())
	d.check(s.StartSolo(l))
	return l
}

// convertOnlyLogs replaces the files of newDirectory with a recording of an import that registered no topics.
func (d *directory) convertOnlyLogs() {
	recorded, err := zip.OpenReader("testdata/unregistered.zip")
	d.check(err)
	defer func() { d.check(recorded.Close()) }()

	d.check(d.fs.RemoveAll(dataDir))
	for _, f := range recorded.File {
		data, err := fs.ReadFile(recorded, f.Name)
		d.check(err)
		d.write(f.Name, data)
	}
	d.check(d.fs.SyncFS(dataDir))
}

// useUnregistered converts only the logs, creates "orders" again and "later", and writes to partition 2 of one of them.
func (d *directory) useUnregistered(written string) {
	d.convertOnlyLogs()
	d.serve(func(s *store.Store, c *quorum.Controller) {
		_, err := c.Do(meta.CreateTopics{Topics: []meta.NewTopic{{Name: "orders", Partitions: 3, Replication: 1}, {Name: "later", Partitions: 3, Replication: 1}}})
		d.check(err)
		l := d.lead(s, c.Image().Topic(written), 2)
		_, err = l.Append(batchAt(0, []byte("new")), store.AppendOptions{NowMs: 1})
		d.check(err)
		d.check(l.Flush())
	})
}

func runImport(fsys vfs.FS) (Report, error) {
	p, err := Prepare(options(fsys), func(int, int) {})
	if err != nil {
		return Report{}, err
	}
	defer func() { _ = p.Close() }()
	return p.Report, p.Apply()
}
