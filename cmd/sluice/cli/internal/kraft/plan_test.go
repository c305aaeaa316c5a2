package kraft

import (
	"fmt"
	"path"
	"slices"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/sluicelog/sluice/cmd/sluice/cli/internal/startup"
	"github.com/sluicelog/sluice/controller/quorum"
	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/kafkaproto/tier"
	"github.com/sluicelog/sluice/log/store"
	"github.com/sluicelog/sluice/log/vfs"
)

func (d *directory) has(name string) bool {
	_, err := d.fs.Stat(path.Join(dataDir, name))
	return err == nil
}

func (d *directory) checkImported(repaired bool) {
	d.serve(func(s *store.Store, c *quorum.Controller) {
		img := c.Image()
		orders := img.TopicByID(ordersID)
		if orders == nil {
			d.t.Fatal("the topic is not registered")
		}
		full, empty := d.lead(s, orders, 0), d.lead(s, orders, 1)
		got := fmt.Sprintln(c.NodeID(), full.StartOffset(), full.EndOffset(), full.Term(), empty.StartOffset(), empty.EndOffset(),
			img.NextProducerID() >= 5000, img.ACLs().Len(), len(img.ScramCredentials("alice")), img.HasQuotas(),
			orders.Config, img.BrokerConfig(""), d.has(startup.MarkerFile), d.has(startup.ImageMarkerFile))
		want := "7 1 12 22 40 40 true 1 1 true map[retention.ms:-1] map[log.retention.bytes:123456789 sluice.settings.unconfirmed:true] true true\n"
		if repaired { // Kafka's default must not apply to the later topic.
			want = "7 1 12 22 40 40 true 1 1 true map[retention.bytes:123456789 retention.ms:-1] map[] false false\n"
		}
		if got != want {
			d.t.Fatalf("got %swant %s", got, want)
		}
		if repaired && d.lead(s, img.Topic("later"), 2).EndOffset() != 1 {
			d.t.Fatal("the later record is lost")
		}
	})
}

// crashAt runs an import that stops at its nth change of the file system, and reports whether it got that far.
func (d *directory) crashAt(n int64, kind vfs.CrashKind) bool {
	var calls atomic.Int64
	faulty := vfs.Inject(d.fs)
	faulty.Hook(func(op vfs.Op, _ string) error {
		if op&(vfs.OpOpen|vfs.OpRead|vfs.OpReadDir) == 0 && calls.Add(1) >= n {
			return vfs.ErrCrashed
		}
		return nil
	})
	if _, err := runImport(faulty); calls.Load() < n {
		d.check(err)
	}
	d.fs = d.fs.Crash(kind)
	return calls.Load() >= n
}

func (d *directory) committed() bool { return d.has("sluice.format") && d.has(metadataDir+".imported") }

func TestCrashAtEveryStep(t *testing.T) {
	for seed := range tier.Of(t, 1, 1).Seeds() {
		for _, repair := range []bool{false, true} {
			for _, kind := range []vfs.CrashKind{vfs.KillCrash, vfs.PowerCrash} {
				for step, crashed := int64(1), true; crashed && !t.Failed(); step++ {
					crashed = false
					t.Run(fmt.Sprintf("seed=%d,repair=%t,kind=%d,step=%d", seed, repair, kind, step), func(t *testing.T) {
						d := newDirectory(t, seed<<16+uint64(step))
						if repair {
							d.useUnregistered("later")
						}
						crashed = d.crashAt(step, kind)
						d.finish(repair, 1+(step*37+int64(seed%97))%60)
					})
				}
			}
		}
	}
}

// finish completes an interrupted import through a second crash.
func (d *directory) finish(repair bool, secondCrash int64) {
	if !d.committed() {
		if untouched := repair && d.has("sluice.format"); !untouched {
			if _, err := store.Open(options(d.fs)); err == nil || !strings.Contains(err.Error(), "sluice log import") {
				d.t.Fatal("a broker must reject a partly imported directory:", err)
			}
		}
		d.crashAt(secondCrash, vfs.PowerCrash)
	}
	if !d.committed() {
		d.crashAt(1<<30, vfs.PowerCrash)
	}
	d.checkImported(repair)
}

func TestRejectionChangesNothing(t *testing.T) {
	with := func(records ...[]byte) func(*directory) {
		return func(d *directory) { *d = *newDirectory(d.t, 1, records...) }
	}
	without := func(name string) func(*directory) {
		return func(d *directory) { d.check(d.fs.RemoveAll(path.Join(dataDir, name))) }
	}
	file := func(name string, data []byte) func(*directory) { return func(d *directory) { d.write(name, data) } }
	flipped := batchAt(0, []byte("value"))
	flipped[len(flipped)-2] ^= 1
	for want, change := range map[string]func(*directory){
		"brokers [7 8]; " + useMirror: with(record(0, i32(8))),
		"orders-1 is not assigned":    with(partitionRecord(1, 8)),
		"newer than Kafka":            with(record(99)),
		"truncated record":            with(record(18)),
		"tiered storage":              with(configRecord(2, "orders", "remote.storage.enable", "true")),
		"segment.ms":                  with(configRecord(2, "orders", "segment.ms", "soon")),
		"ACL":                         with(denyRecord(3, "no type")),
		"orders-1 is missing":         without("orders-1"),
		"metadata.log.dir":            without(metadataDir),
		"checkpoint has 12":           without("orders-0/00000000000000000010.log"),
		"CRC":                         file("orders-0"+firstSegment, flipped),
		"but not the segment":         file("orders-0/00000000000000000007.index", nil),
		"unfinished compaction":       file("orders-0"+firstSegment+".swap", nil),
		"KRaft broker":                file("meta.properties", []byte("version=0\nbroker.id=7")),
		"is truncated":                file("log-start-offset-checkpoint", []byte("0\n2\norders 0 1\n")),
		"to 98 are missing":           file(metadataDir+"/00000000000000000099.log", batchAt(99, record(20))),
		"footer":                      file(metadataDir+"/00000000000000000003-0000000001.checkpoint", batchAt(0, record(20))),
		"not in Kafka's metadata":     func(d *directory) { d.setID("other-0", kafkaproto.TopicID{1}) },
		"has topic id":                func(d *directory) { d.setID("orders-1", kafkaproto.TopicID{1}) },
		"orders-2 has records":        func(d *directory) { d.useUnregistered("orders") },
		"needs no repair":             func(d *directory) { d.crashAt(1<<30, vfs.KillCrash) },
		"unsupported record": func(d *directory) {
			id, list := kafkaproto.TopicID{2}, append([]byte{2}, i32(7)...)
			with(record(2, text("__transaction_state"), id[:]), record(3, i32(0), id[:], list, list, []byte{1, 1}, make([]byte, 12)))(d)
			d.setID("__transaction_state-0", id)
			d.write("__transaction_state-0"+firstSegment, batchAt(0, []byte{0, 99}))
		},
	} {
		t.Run(want, func(t *testing.T) {
			d := newDirectory(t, 1)
			change(d)
			before := d.contents(dataDir)
			if _, err := runImport(d.fs); err == nil || !strings.Contains(err.Error(), want) {
				t.Error("error:", err)
			}
			if !slices.Equal(before, d.contents(dataDir)) {
				t.Error("the directory has changed")
			}
		})
	}
}

func TestOmissionsAreReported(t *testing.T) {
	d := newDirectory(t, 1,
		configRecord(4, "7", "listener.name.tls.ssl.key.password", "hunter2"), configRecord(2, "orders", "vendor.tier", "on"),
		record(10, text("User:a"), text("User:a"), []byte{1}, make([]byte, 24), text("token")),
		record(14, []byte{2}, text("ip"), text("a-host-name"), []byte{0}, text("connection_creation_rate"), make([]byte, 9)),
		record(beginTransaction), record(9, ordersID[:])) // an unfinished transaction has no effect
	d.write("meta.properties", []byte("version=1\nnode.id=7\ncluster.id=shop_cluster\n")) // no directory id, as before Kafka 3.7
	report, err := runImport(d.fs)
	d.check(err)
	warnings := strings.Join(report.Warnings, "\n")
	for _, want := range []string{"ssl.key.password", "vendor.tier", "delegation tokens", "a-host-name", "authorizer.class.name"} {
		if !strings.Contains(warnings, want) || strings.Contains(warnings, "hunter2") {
			t.Errorf("want %q and no password in:\n%s", want, warnings)
		}
	}
	d.checkImported(false)
}

// FuzzMetadata reads the input as a metadata record after valid ones, and as each of Kafka's files.
func FuzzMetadata(f *testing.F) {
	for _, seed := range append(clusterRecords(), batchAt(0, clusterRecords()...), []byte("0\n1\norders 0 3\n"),
		configRecord(4, "", "log.retention.ms", "soon"), configRecord(4, "7", "log.cleanup.policy", "\xff")) {
		f.Add(seed)
	}
	f.Fuzz(func(t *testing.T, data []byte) {
		for _, name := range []string{"", metadataDir + firstSegment, metadataDir + "/1-1.checkpoint", "log-start-offset-checkpoint"} {
			d := newDirectory(t, 1, data)
			if name != "" {
				d = newDirectory(t, 1)
				d.write(name, data)
			}
			if p, err := Prepare(options(d.fs), func(int, int) {}); err == nil { // an accepted directory must start
				d.check(p.Apply())
				d.check(p.Close())
				d.serve(func(*store.Store, *quorum.Controller) {})
			}
		}
	})
}
