package balancer

import (
	"cmp"
	"context"
	"encoding/binary"
	"fmt"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/sluicelog/sluice/kafkaproto"
)

// Any broker asks the active controller for its Traffic with MethodLoad, one page at a time. The numbers are big-endian:
//
//	request   u8 version = 2 | the last partition of the page before, or zeros
//	response  pageHead | its saturatedDisks | its Rates, by partition
const (
	trafficVersion = 2
	// maxRates keeps a page below transport.MaxCall.
	maxRates = 20_000
)

// Traffic is what the active controller's plans use beyond the metadata, the sizes and the free space.
type Traffic struct {
	// Enabled is the controller's sluice.balancer.traffic.enable.
	Enabled bool
	// Saturated holds how long each saturated disk has been so.
	Saturated map[kafkaproto.NodeID]time.Duration
	// Partitions omits the idle ones.
	Partitions []Rates
}

// Rates are a partition's bytes per second, as in placement.Partition.
type Rates struct {
	ID                             kafkaproto.PartitionID
	In, Out, LastingIn, LastingOut float32
}

type pageHead struct {
	Enabled, More     bool
	Disks, Partitions uint32
}

type saturatedDisk struct {
	Broker kafkaproto.NodeID
	For    time.Duration
}

func compareIDs(a, b kafkaproto.PartitionID) int {
	return cmp.Or(slices.Compare(a.Topic[:], b.Topic[:]), cmp.Compare(a.Partition, b.Partition))
}

// Traffic asks the active controller for the rates that it plans with.
func (b *Balancer) Traffic(ctx context.Context) (Traffic, error) {
	to := b.o.Controller.Leadership().Leader
	if to < 0 {
		return Traffic{}, kafkaproto.Faultf(kerr.NotController, "there is no active controller")
	}
	return readTraffic(func(request []byte) ([]byte, error) { return b.ask(ctx, to, MethodLoad, b.HandleCall, request) })
}

func readTraffic(ask func(request []byte) ([]byte, error)) (t Traffic, err error) {
	var after kafkaproto.PartitionID
	for {
		request := binary.BigEndian.AppendUint32(append([]byte{trafficVersion}, after.Topic[:]...), uint32(after.Partition))
		page, err := ask(request)
		if err != nil {
			return Traffic{}, fmt.Errorf("ask the active controller for the traffic: %w", err)
		}

		more, err := t.addPage(page)
		if err != nil || !more {
			return t, err
		}

		last := t.Partitions[len(t.Partitions)-1].ID
		if compareIDs(last, after) <= 0 {
			return Traffic{}, kafkaproto.Corruptf("a page of the traffic repeats partitions")
		}
		after = last
	}
}

func (t *Traffic) addPage(page []byte) (more bool, err error) {
	var head pageHead
	n, err := binary.Decode(page, binary.BigEndian, &head)
	disksSize := int64(head.Disks) * int64(binary.Size(saturatedDisk{}))
	size := int64(n) + disksSize + int64(head.Partitions)*int64(binary.Size(Rates{}))
	if err != nil || size != int64(len(page)) {
		return false, kafkaproto.Corruptf("%d bytes are not a valid page of the traffic", len(page))
	}

	disks := make([]saturatedDisk, head.Disks)
	partitions := make([]Rates, head.Partitions)
	if _, err := binary.Decode(page[n:], binary.BigEndian, disks); err != nil {
		return false, err
	}
	if _, err := binary.Decode(page[int64(n)+disksSize:], binary.BigEndian, partitions); err != nil {
		return false, err
	}

	t.Enabled = head.Enabled
	t.Partitions = append(t.Partitions, partitions...)
	t.Saturated = make(map[kafkaproto.NodeID]time.Duration)
	for _, d := range disks {
		t.Saturated[d.Broker] = d.For
	}
	return head.More && len(partitions) > 0, nil
}

// page responds to a request of readTraffic.
func (r *rates) page(request []byte, enabled bool) ([]byte, error) {
	var after kafkaproto.PartitionID
	if n, err := binary.Decode(request[1:], binary.BigEndian, &after); err != nil || n != len(request)-1 {
		return nil, kafkaproto.Corruptf("%d bytes are not a valid request for the traffic", len(request))
	}

	var partitions []Rates
	for id, h := range r.of {
		if compareIDs(id, after) > 0 {
			partitions = append(partitions, h.rates(id))
		}
	}
	slices.SortFunc(partitions, func(a, b Rates) int { return compareIDs(a.ID, b.ID) })
	more := len(partitions) > maxRates
	partitions = partitions[:min(len(partitions), maxRates)]

	var disks []saturatedDisk
	for broker, s := range r.saturated {
		disks = append(disks, saturatedDisk{Broker: broker, For: s.lasted})
	}

	head := pageHead{Enabled: enabled, More: more, Disks: uint32(len(disks)), Partitions: uint32(len(partitions))}
	page, err := binary.Append(nil, binary.BigEndian, head)
	if err == nil {
		page, err = binary.Append(page, binary.BigEndian, disks)
	}
	if err == nil {
		page, err = binary.Append(page, binary.BigEndian, partitions)
	}
	return page, err
}
