package transit

import (
	"bytes"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"sync"
	"sync/atomic"
	"time"

	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/kafkaproto/task"
	"github.com/sluicelog/sluice/log/bucket"
	"github.com/sluicelog/sluice/replica/transport"
)

// cleanupTimeout bounds a request that no producer waits for. The sweeper deletes what is left.
const cleanupTimeout = 10 * time.Second

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// sender drives the outbox.
type sender struct {
	*Options
	store *meteredStore
	wake  func(within time.Duration)
	run   func() (uint64, error)
	crc   atomic.Bool // the store verifies a CRC, which takes far less CPU than an MD5

	mu      sync.Mutex // taken under a group's lock, and never held during I/O (T4)
	outbox  *outbox
	elapsed time.Duration // from closing to delivery, summed over delivered sections
	timed   int64
}

func newSender(o *Options, store *meteredStore) *sender {
	s := &sender{Options: o, store: store, outbox: newOutbox(o.Memory)}
	s.run = sync.OnceValues(func() (run uint64, err error) { // Lazily, so that an unused feature draws nothing.
		err = binary.Read(o.Random, binary.BigEndian, &run)
		return run, err
	})
	s.wake = o.Tasks.Loop(s.closeObjects)
	return s
}

// Send implements engine.Detour.
func (s *sender) Send(to kafkaproto.NodeID, m transport.Message) bool {
	own, other := s.Rack(s.Peers.Self()), s.Rack(to)
	if own == other && own != "" {
		return false
	}

	obstacle := ""
	switch {
	case own == "" || other == "":
		obstacle = "one of them has no broker.rack"
	case s.Bucket == nil:
		obstacle = "it has no sluice.remote.url"
	case !s.Owned():
		obstacle = "it has not confirmed that the cluster owns the bucket's prefix"
	}

	s.mu.Lock()
	now := s.Clock.Steady() // Under the lock, the outbox never sees time go back.
	if obstacle != "" {
		s.outbox.reject(now, to, &m, obstacle)
		s.mu.Unlock()
		return false
	}
	before := s.outbox.objects + uint64(len(s.outbox.full))
	taken, lost := s.outbox.offer(now, to, &m)
	changed := s.outbox.objects+uint64(len(s.outbox.full)) != before
	within, _ := s.outbox.due(now)
	s.mu.Unlock()

	if changed { // An object was begun or filled.
		s.wake(within)
	}
	if len(lost.groups) > 0 { // The caller holds a group's lock, and Unreachable takes the engine's.
		s.Tasks.Go(func(context.Context) { s.report(lost) })
	}
	return taken
}

func (s *sender) report(lost loss) {
	for _, group := range lost.groups {
		s.Raft.Unreachable(lost.to, group)
	}
}

func (s *sender) closeObjects(context.Context) time.Duration {
	s.mu.Lock()
	now := s.Clock.Steady()
	objects := s.outbox.take(now)
	within, due := s.outbox.due(now)
	s.mu.Unlock()

	for _, obj := range objects {
		s.Tasks.Go(func(ctx context.Context) { s.carry(ctx, obj) })
	}
	if !due {
		return task.Idle
	}
	return within
}

// carry uploads an object, has each follower download its section, and deletes the object.
func (s *sender) carry(running context.Context, obj *object) {
	closed := s.Clock.Steady()
	ctx, cancel := task.WithTimeout(running, s.Clock, deadline)
	defer cancel()

	key, references, uploadErr := s.upload(ctx, obj)
	s.mu.Lock()
	s.outbox.release(obj)
	s.mu.Unlock()

	task.Parallel(ctx, len(obj.sections), func(i int) {
		section := obj.sections[i]
		if uploadErr != nil {
			s.fail(ctx, section, uploadFailed, fmt.Errorf("upload: %w", uploadErr))
		} else if err := s.announce(ctx, section, references[i]); err != nil {
			s.fail(ctx, section, downloadFailed, fmt.Errorf("download on broker %d: %w", section.to, err))
		} else {
			s.succeed(section, s.Clock.Steady()-closed)
		}
	})

	ctx, cancel = task.WithTimeout(running, s.Clock, cleanupTimeout)
	defer cancel()
	if key != "" { // A failed upload may have taken effect.
		_ = s.store.Delete(ctx, key) // The sweeper repeats it, and reports a failure.
	}
	if uploadErr == nil && obj.size == 0 { // after a test, because it may send requests of its own
		s.crc.Store(bucket.VerifiesCRC(ctx, s.Bucket))
	}
}

var errLost = errors.New("an earlier section was lost")

// announce skips a lost section, which would occupy the follower's memory while it waits for its predecessor.
func (s *sender) announce(ctx context.Context, section *section, ref reference) error {
	s.mu.Lock()
	lost := section.lost
	s.mu.Unlock()
	if lost {
		return errLost
	}

	_, err := methodDeliver.Call(ctx, s.Peers, section.to, ref)
	return err
}

// upload returns the references of an object's sections. The key is empty if no request was sent.
func (s *sender) upload(ctx context.Context, obj *object) (key string, references []reference, err error) {
	run, err := s.run()
	if err != nil {
		return "", nil, err
	}

	data := make([]byte, 0, obj.size+int64(len(obj.sections))*tagBytes)
	for _, section := range obj.sections {
		ref := reference{Run: run, Object: obj.number, After: section.after, Offset: int64(len(data))}
		if _, err := io.ReadFull(s.Random, ref.Key[:]); err != nil {
			return "", nil, err
		}

		var dropped []kafkaproto.PartitionID
		data, dropped = section.bundle.Append(data)
		s.report(loss{to: section.to, groups: dropped})
		if data, err = ref.Key.seal(data, int(ref.Offset)); err != nil {
			return "", nil, err
		}
		ref.Length = int64(len(data)) - ref.Offset
		references = append(references, ref)
	}

	key = objectKey(s.Peers.Self(), run, obj.number)
	return key, references, s.store.Put(ctx, key, s.bodyOf(data))
}

func (s *sender) bodyOf(data []byte) bucket.Body {
	if !s.crc.Load() {
		return bucket.BodyOf(data)
	}
	return bucket.Body{Reader: bytes.NewReader(data), Size: int64(len(data)), CRC32C: new(crc32.Checksum(data, castagnoli))}
}

func (s *sender) succeed(section *section, took time.Duration) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.outbox.delivered(s.Clock.Steady(), section)
	s.elapsed += took
	s.timed++
}

func (s *sender) fail(ctx context.Context, section *section, why reason, err error) {
	if errors.Is(context.Cause(ctx), context.DeadlineExceeded) {
		why, err = timedOut, fmt.Errorf("an upload and its download took more than %v", deadline)
	}
	if errors.Is(err, transport.ErrUnreachable) || errors.Is(err, transport.ErrLost) {
		why = peerLost
	}
	if why == uploadFailed {
		s.crc.Store(false) // The server may have been replaced by one without the check.
	}

	s.mu.Lock()
	counts := !section.lost
	lost := s.outbox.failed(s.Clock.Steady(), section, why, err.Error())
	failures := s.outbox.link(section.to).failures
	s.mu.Unlock()

	s.report(lost)
	if counts && failures > toleratedFailures {
		s.Logger.Warn("replication through the bucket keeps failing; records go directly until a later test passes; check the store",
			"node", section.to, "pause", pauseAfter(failures), "error", err)
	}
}
