package acked

import (
	"context"
	"fmt"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicelog/sluice/controller/coord"
	"github.com/sluicelog/sluice/controller/meta"
	"github.com/sluicelog/sluice/controller/share"
	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/kafkaproto/history"
)

// Method is the peer call that reads committed offsets. The request and the response are the bodies of
// OffsetFetch version 10 for one group, without the offsets' metadata strings and as with history.ProofTag.
const Method uint16 = 0x410

const (
	offsetFetchVersion = 10 // names topics by id, so offsets of a deleted topic never count for its successor
	callTimeout        = 5 * time.Second
)

// ReaderOptions connect a Reader to the coordinators.
type ReaderOptions struct {
	Self  kafkaproto.NodeID
	Image func() *meta.Image
	// OffsetFetch queries the local group coordinator.
	OffsetFetch func(*kmsg.OffsetFetchRequest, func(*kmsg.OffsetFetchResponse))
	// SharePositions reads the durable start offsets of a share group, wherever they are stored.
	SharePositions func(group string, done func(map[kafkaproto.PartitionID]share.Position, error))
	// Leader finds the leader of a partition.
	Leader func(kafkaproto.PartitionID) (kafkaproto.NodeID, bool)
	// Call reaches another broker. Ask replaces it in a simulation. A single-node broker needs neither.
	Call func(ctx context.Context, to kafkaproto.NodeID, method uint16, body []byte) ([]byte, error)
	Ask  func(to kafkaproto.NodeID, method uint16, body []byte, done func([]byte, error))
}

// Reader reads the positions of groups of any type.
type Reader struct {
	o      ReaderOptions
	ctx    context.Context
	cancel context.CancelFunc
	mu     sync.Mutex // orders the start of a call with Close
	calls  sync.WaitGroup
}

// NewReader returns a Reader, which must be closed.
func NewReader(o ReaderOptions) *Reader {
	ctx, cancel := context.WithCancel(context.Background())
	return &Reader{o: o, ctx: ctx, cancel: cancel}
}

// Close cancels the calls to other brokers and waits for them.
func (r *Reader) Close() {
	r.mu.Lock()
	r.cancel()
	r.mu.Unlock()
	r.calls.Wait()
}

// Read calls done once with a group's positions in the given partitions. It does not block.
func (r *Reader) Read(group string, partitions []kafkaproto.PartitionID, done func(Positions, error)) {
	r.committed(group, partitions, func(positions Positions, err error) {
		if err != nil || r.o.Image().Topic(meta.ShareGroupState) == nil {
			done(positions, err)
			return
		}
		r.o.SharePositions(group, func(starts map[kafkaproto.PartitionID]share.Position, err error) {
			for id, p := range starts {
				positions[id] = append(positions[id], position{Position: history.Position{Offset: p.Start, Epoch: p.Epoch}, share: true})
			}
			done(positions, err)
		})
	})
}

func (r *Reader) committed(group string, partitions []kafkaproto.PartitionID, done func(Positions, error)) {
	offsets := r.o.Image().Topic(meta.ConsumerOffsets)
	if offsets == nil {
		done(Positions{}, nil)
		return
	}
	shard := coord.PartitionOf(group, int32(len(offsets.Partitions)))
	coordinator, ok := r.o.Leader(kafkaproto.PartitionID{Topic: offsets.ID, Partition: shard})
	if !ok {
		done(nil, kerr.CoordinatorNotAvailable)
		return
	}
	r.send(coordinator, encodeRequest(group, partitions), func(body []byte, err error) {
		if err != nil {
			done(nil, err)
			return
		}
		done(decodeResponse(body))
	})
}

func (r *Reader) send(to kafkaproto.NodeID, body []byte, done func([]byte, error)) {
	switch {
	case to == r.o.Self:
		r.Serve(body, done)
	case r.o.Ask != nil:
		r.o.Ask(to, Method, body, done)
	case !r.startCall(to, body, done):
		done(nil, context.Canceled)
	}
}

func (r *Reader) startCall(to kafkaproto.NodeID, body []byte, done func([]byte, error)) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.ctx.Err() != nil {
		return false
	}
	r.calls.Go(func() {
		ctx, cancel := context.WithTimeout(r.ctx, callTimeout)
		defer cancel()
		done(r.o.Call(ctx, to, Method, body))
	})
	return true
}

// Serve handles a request of Method without blocking.
func (r *Reader) Serve(body []byte, reply func([]byte, error)) {
	req := &kmsg.OffsetFetchRequest{Version: offsetFetchVersion}
	if err := req.ReadFrom(body); err != nil {
		reply(nil, fmt.Errorf("decode a request for committed offsets: %w", err))
		return
	}
	for n := range req.Groups {
		req.Groups[n].UnknownTags.Set(history.ProofTag, nil)
	}
	r.o.OffsetFetch(req, func(resp *kmsg.OffsetFetchResponse) {
		for _, g := range resp.Groups {
			for _, t := range g.Topics {
				for i := range t.Partitions {
					t.Partitions[i].Metadata = nil
				}
			}
		}
		resp.Version = offsetFetchVersion
		reply(resp.AppendTo(nil), nil)
	})
}

func encodeRequest(group string, partitions []kafkaproto.PartitionID) []byte {
	g := kmsg.NewOffsetFetchRequestGroup()
	g.Group = group
	for i, id := range partitions {
		if i == 0 || id.Topic != partitions[i-1].Topic {
			g.Topics = append(g.Topics, kmsg.OffsetFetchRequestGroupTopic{TopicID: id.Topic})
		}
		t := &g.Topics[len(g.Topics)-1]
		t.Partitions = append(t.Partitions, id.Partition)
	}
	req := kmsg.OffsetFetchRequest{Version: offsetFetchVersion, Groups: []kmsg.OffsetFetchRequestGroup{g}}
	return req.AppendTo(nil)
}

func decodeResponse(body []byte) (Positions, error) {
	resp := kmsg.OffsetFetchResponse{Version: offsetFetchVersion}
	if err := resp.ReadFrom(body); err != nil {
		return nil, fmt.Errorf("decode committed offsets: %w", err)
	}
	positions := Positions{}
	for _, g := range resp.Groups {
		if g.ErrorCode != 0 && g.ErrorCode != kerr.GroupIDNotFound.Code { // a share group has no committed offsets
			return nil, kerr.ErrorForCode(g.ErrorCode)
		}
		for _, t := range g.Topics {
			for _, p := range t.Partitions {
				if p.ErrorCode == 0 && p.Offset >= 0 {
					at := history.Position{Offset: kafkaproto.Offset(p.Offset), Epoch: kafkaproto.LeaderEpoch(p.LeaderEpoch)}
					positions[kafkaproto.PartitionID{Topic: t.TopicID, Partition: p.Partition}] = []position{{Position: at}}
				}
			}
		}
	}
	return positions, nil
}
