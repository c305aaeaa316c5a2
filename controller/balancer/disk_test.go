package balancer

import (
	"maps"
	"slices"
	"strings"
	"testing"

	"github.com/sluicelog/sluice/controller/placement"
	"github.com/sluicelog/sluice/kafkaproto"
)

// disks measures disks of the given sizes, which hold only the replicas.
func (w *world) disks(sizes map[kafkaproto.NodeID]int64) map[kafkaproto.NodeID]placement.Disk {
	free := maps.Clone(sizes)
	for t := range w.image.Topics() {
		for i, p := range t.Partitions {
			for _, n := range p.Nodes() {
				free[n] -= w.bytes[kafkaproto.PartitionID{Topic: t.ID, Partition: int32(i)}]
			}
		}
	}
	disks := make(map[kafkaproto.NodeID]placement.Disk)
	for n, size := range sizes {
		disks[n] = placement.Disk{Total: size, Free: free[n]}
	}
	return disks
}

// TestSmallDiskShedsBeforeItIsFull grows a topic on four brokers, whose disk reports are two seconds late.
func TestSmallDiskShedsBeforeItIsFull(t *testing.T) {
	w := newWorld(t, 4)
	sizes := map[kafkaproto.NodeID]int64{1: 500 * gib, 2: 500 * gib, 3: 500 * gib, 4: 40 * gib}
	w.topic("orders", 40, 3, gib)
	var reports []map[kafkaproto.NodeID]placement.Disk
	run := func(seconds int, growth int64) {
		for range seconds {
			for id := range w.bytes {
				w.bytes[id] += growth
			}
			if reports = append(reports, w.disks(sizes)); len(reports) > 2 {
				w.env.Disks, reports = reports[0], reports[1:]
			}
			for n, d := range w.env.Disks {
				w.brokers[w.active].core.takeDisk(w.now, n, d)
			}
			w.run(1)
			if free := w.disks(sizes)[4].Free; free <= 0 || free > 12*gib {
				t.Fatalf("broker 4 has %d MiB free:\n%s", free>>20, strings.Join(w.told, "\n"))
			}
		}
	}
	run(600, 1<<20)
	run(60, 0)
	if !slices.ContainsFunc(w.told, func(text string) bool { return strings.Contains(text, "broker 4 is low on disk space") }) {
		t.Errorf("no reassignment names the disk:\n%s", strings.Join(w.told, "\n"))
	}
	w.told = nil
	if run(300, 0); len(w.told) > 0 {
		t.Errorf("the balancer goes on:\n%s", strings.Join(w.told, "\n"))
	}
	w.env.Disks[4] = placement.Disk{Total: 40 * gib, Free: 7 * gib}
	w.topic("new", 8, 1, 0)
	for _, p := range w.image.Topic("new").Partitions {
		if p.Leader() == 4 {
			t.Error("the filling broker got a new partition")
		}
	}
}

func FuzzDiskReport(f *testing.F) {
	f.Add(appendDisk(nil, placement.Disk{Total: 100, Free: -3, Freeing: 7}))
	f.Add(appendDisk(nil, placement.Disk{}))
	f.Add([]byte{1})
	f.Fuzz(func(t *testing.T, b []byte) {
		switch d, err := readDisk(b); {
		case err != nil && !kafkaproto.IsCorrupt(err):
			t.Fatal(err)
		case err == nil && (d.Total <= 0 || !slices.Equal(appendDisk(nil, d), b)):
			t.Fatalf("%x is read as %+v", b, d)
		}
	})
}
