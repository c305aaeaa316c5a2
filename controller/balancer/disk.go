package balancer

import (
	"context"
	"encoding/binary"
	"maps"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/sluicelog/sluice/controller/meta"
	"github.com/sluicelog/sluice/controller/placement"
	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/kafkaproto/feature"
)

// MethodDisk is the method of transport.Call by which brokers report their disks, from feature level 6 on:
//
//	request   i64 total | i64 free | i64 freeing, big-endian, as in placement.Disk
//	response  empty
const MethodDisk uint16 = 0x121

const (
	diskReportSize = 24
	maxDiskBytes   = 1 << 60 // sums of reported sizes cannot overflow
	// diskEvery is the longest time between two reports. A change of one diskStep-th of the disk is reported at once.
	diskEvery = 10 * time.Second
	diskStep  = 500
	// hurry is how long plans are made every busyEvery after a disk has crossed a watermark. The sizes of its partitions
	// are reported later than the disk.
	hurry = 3 * tellEvery
)

func appendDisk(b []byte, d placement.Disk) []byte {
	for _, n := range [...]int64{d.Total, d.Free, d.Freeing} {
		b = binary.BigEndian.AppendUint64(b, uint64(max(min(n, maxDiskBytes), -maxDiskBytes)))
	}
	return b
}

func readDisk(b []byte) (placement.Disk, error) {
	if len(b) != diskReportSize {
		return placement.Disk{}, kafkaproto.Corruptf("a disk report has %d bytes instead of %d", len(b), diskReportSize)
	}
	number := func(at int) int64 { return int64(binary.BigEndian.Uint64(b[at:])) }
	d := placement.Disk{Total: number(0), Free: number(8), Freeing: number(16)}
	if d.Total <= 0 || d.Freeing < 0 || d.Free < -maxDiskBytes || max(d.Total, d.Free, d.Freeing) > maxDiskBytes {
		return placement.Disk{}, kafkaproto.Corruptf("disk report out of range: %+v", d)
	}
	return d, nil
}

// diskTeller remembers the last report that arrived.
type diskTeller struct {
	to   kafkaproto.NodeID
	at   time.Time
	told placement.Disk
}

func (t *diskTeller) due(now time.Time, to kafkaproto.NodeID, d placement.Disk) bool {
	return to != t.to || now.Sub(t.at).Abs() >= diskEvery || d.Pressure() != t.told.Pressure() || d.Freeing != t.told.Freeing ||
		max(d.Free-t.told.Free, t.told.Free-d.Free) > d.Total/diskStep
}

// tellDisk reports this broker's disk to the active controller.
func (b *Balancer) tellDisk(ctx context.Context, t *diskTeller) {
	now, to := b.o.Clock.Now(), b.o.Controller.Leadership().Leader
	if to < 0 || b.o.Controller.Image().FeatureLevel() < feature.Level6 {
		return
	}
	d, err := b.o.Disk()
	if err != nil || !t.due(now, to, d) {
		return
	}
	if _, err := b.ask(ctx, to, MethodDisk, b.HandleDisk, appendDisk(nil, d)); err == nil {
		*t = diskTeller{to, now, d}
	}
}

// HandleDisk takes a broker's report (MethodDisk).
func (b *Balancer) HandleDisk(_ context.Context, from kafkaproto.NodeID, body []byte) ([]byte, error) {
	if l := b.o.Controller.Leadership(); !l.Leading || !l.Ready || from < 0 {
		return nil, kafkaproto.Faultf(kerr.NotController, "this broker is not the active controller")
	}
	d, err := readDisk(body)
	if err != nil {
		return nil, err
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	b.mu.core.takeDisk(b.o.Clock.Now(), from, d)
	if b.o.SetDisks != nil {
		b.o.SetDisks(maps.Clone(b.mu.core.space.of))
	}
	return nil, nil
}

// space is what the active controller knows of the brokers' disks.
type space struct {
	of map[kafkaproto.NodeID]placement.Disk
	// leaving is the bytes that were being moved off each broker after the last plan.
	leaving    map[kafkaproto.NodeID]int64
	hurryUntil time.Time
	// awaitedSince is since when plans have waited for the first report of a broker, or zero.
	awaitedSince time.Time
}

// awaitsReports reports whether a plan must wait for the disk of a broker, which would otherwise count as endless. A broker
// that cannot measure its disk delays only one plan.
func (s *space) awaitsReports(now time.Time, v sight) bool {
	unknown := func(n *meta.Node) bool { return n.IsBroker() && !n.Fenced && s.of[n.ID].Total == 0 }
	if !v.disks || !slices.ContainsFunc(v.image.Nodes(), unknown) {
		s.awaitedSince = time.Time{}
		return false
	}

	if s.awaitedSince.IsZero() {
		s.awaitedSince = now
	}
	return now.Sub(s.awaitedSince) < diskEvery+2*lookEvery
}

func (p *planner) takeDisk(now time.Time, from kafkaproto.NodeID, d placement.Disk) {
	s := &p.space
	if s.of == nil {
		s.of = make(map[kafkaproto.NodeID]placement.Disk)
	}
	if d.Pressure() == 2 && s.of[from].Pressure() != 2 {
		s.hurryUntil = now.Add(hurry)
		if soon := now.Add(lookEvery); p.due.After(soon) {
			p.due = soon
		}
	}
	s.of[from] = d
}

// describe adds the disks to a cluster. A replica that has left since the last plan counts as being freed, because its
// broker may not have reported that yet.
func (s *space) describe(c *placement.Cluster) {
	before := s.leaving
	s.leaving = make(map[kafkaproto.NodeID]int64)
	for i := range c.Partitions {
		for _, id := range c.Partitions[i].Removing {
			s.leaving[id] += c.Partitions[i].Bytes
		}
	}
	for i := range c.Brokers {
		b := &c.Brokers[i]
		b.Disk = s.of[b.ID]
		b.Disk.Freeing += max(before[b.ID]-s.leaving[b.ID], 0)
	}
}

// planned notes moves that may be over before the next plan.
func (s *space) planned(moves []placement.Move, l *loads) {
	for _, m := range moves {
		for _, id := range m.From {
			if !slices.Contains(m.To, id) {
				s.leaving[id] += l.of[m.Partition].Bytes
			}
		}
	}
}
