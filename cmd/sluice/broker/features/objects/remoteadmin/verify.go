package remoteadmin

import (
	"context"
	"math"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/sluicelog/sluice/controller/config"
	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/kafkaproto/remotestorage"
	"github.com/sluicelog/sluice/log/bucket"
	"github.com/sluicelog/sluice/log/gate"
	"github.com/sluicelog/sluice/log/remote"
	"github.com/sluicelog/sluice/log/store"
	"github.com/sluicelog/sluice/replica/engine"
)

const (
	// verifiers bounds memory and traffic. Each holds a manifest and a chunk.
	verifiers = 2
	// verifyFor is the time after which a request starts no further object.
	verifyFor = 5 * time.Second
)

// Run serves an action that uses the store. A failure of the store is KAFKA_STORAGE_ERROR, and never a bad object.
func (s *Service) Run(ctx context.Context, req *remotestorage.Request) (v remotestorage.Verified, err error) {
	if !s.Enabled() {
		return v, kafkaproto.Faultf(kerr.InvalidConfig, "%s is not set on this broker", config.RemoteURLKey)
	}
	ctx, cancel := context.WithTimeout(ctx, remotestorage.TimeoutMillis*time.Millisecond)
	defer cancel()
	switch {
	case req.Action == remotestorage.Claim:
		_, err = s.Ownership.Claim(ctx)
	case req.Action == remotestorage.VerifyPrefix:
		v, err = s.inTurn(ctx, s.verifyPrefix)
	case req.Action == remotestorage.PruneTopic || req.Action == remotestorage.PlanPruneTopic:
		v, err = s.inTurn(ctx, func(ctx context.Context) (remotestorage.Verified, error) { return s.pruneTopic(ctx, req) })
	case (req.Action == remotestorage.Verify || req.Action == remotestorage.Prune) && len(req.Topics) == 1:
		v, err = s.inTurn(ctx, func(ctx context.Context) (remotestorage.Verified, error) { return s.verify(ctx, req) })
	default:
		err = kafkaproto.Faultf(kerr.InvalidRequest, "invalid action %.20q for %d topics", req.Action, len(req.Topics))
	}
	if kafkaproto.Code(err) == kerr.KafkaStorageError.Code {
		err = kafkaproto.Faultf(kerr.KafkaStorageError, "%v", err)
	}
	return v, err
}

func (s *Service) inTurn(ctx context.Context, run func(context.Context) (remotestorage.Verified, error)) (remotestorage.Verified, error) {
	select {
	case s.verifying <- struct{}{}:
		defer func() { <-s.verifying }()
		return run(ctx)
	case <-ctx.Done():
		return remotestorage.Verified{}, kafkaproto.Faultf(kerr.RequestTimedOut, "other verifications are running")
	}
}

// verify checks the committed manifest and its objects from an offset on, bypassing all caches.
func (s *Service) verify(ctx context.Context, req *remotestorage.Request) (remotestorage.Verified, error) {
	p := s.Engine.Get(req.Topics[0], req.Partition)
	if p == nil || !p.Leadership().Ready {
		return remotestorage.Verified{}, kafkaproto.Faultf(kerr.NotLeaderForPartition, "this broker does not lead the partition")
	}
	if req.Action == remotestorage.Prune {
		return s.addLate(ctx, p, remotestorage.Verified{}, true)
	}
	if req.From == math.MaxInt64 {
		if key, err := s.laterManifest(ctx, partitionOf(p.Log()), uint64(p.LeaderEpoch())); err != nil || key != "" {
			return remotestorage.Verified{LaterTerm: key}, err
		}
	}
	for {
		pointer := p.Log().Remote()
		v, err := s.verifyPointer(ctx, p.Log(), pointer, kafkaproto.Offset(req.From))
		if err == nil && len(v.Bad) == 0 && (req.From == 0 || req.From == math.MaxInt64) {
			return s.addLate(ctx, p, v, false)
		}
		// An object that a later manifest has replaced may be deleted. The same finding under that manifest is real.
		if now := p.Log().Remote(); err != nil || len(v.Bad) == 0 || now == pointer || s.stillNamed(ctx, p.Log(), now, v.Bad) {
			return v, err
		}
	}
}

// addLate counts the objects that a restore has left out, and may delete them.
func (s *Service) addLate(ctx context.Context, p *engine.Partition, v remotestorage.Verified, prune bool) (remotestorage.Verified, error) {
	late, err := s.Uploader.Late(ctx, p)
	for i := 0; i < len(late) && err == nil; i++ {
		if v.Late, v.LateBytes = v.Late+1, v.LateBytes+late[i].Size; prune {
			err = s.Gate.Pass(late[i].Key, gate.Command("sluice remote prune"), func() error { return s.Uploader.Store().Delete(ctx, late[i].Key) })
		}
	}
	return v, err
}

// laterManifest returns the key of a manifest that would stop the uploads of a term, or "".
func (s *Service) laterManifest(ctx context.Context, p bucket.Partition, term uint64) (key string, err error) {
	err = s.Uploader.Store().List(ctx, p.Prefix(), func(item bucket.Item) error {
		text, isManifest := strings.CutSuffix(strings.TrimPrefix(item.Key, p.Prefix()), bucket.ManifestSuffix)
		if name, ok := bucket.ParseName(text); ok && isManifest && name.Term > term {
			key = item.Key
		}
		return nil
	})
	return key, err
}

func partitionOf(l *store.Log) bucket.Partition {
	return bucket.Partition{Topic: l.ID().Topic, Index: l.ID().Partition}
}

func (s *Service) stillNamed(ctx context.Context, l *store.Log, pointer bucket.Pointer, bad []remotestorage.BadObject) bool {
	m, err := remote.GetManifest(ctx, s.Uploader.Store(), partitionOf(l), pointer)
	return err == nil && !slices.ContainsFunc(bad, func(b remotestorage.BadObject) bool {
		return !slices.ContainsFunc(m.Objects, func(o bucket.Object) bool { return m.Partition.DataKey(o.Name) == b.Key })
	})
}

func (s *Service) verifyPointer(ctx context.Context, l *store.Log, pointer bucket.Pointer, from kafkaproto.Offset) (remotestorage.Verified, error) {
	where, began := partitionOf(l), s.Clock.Steady()
	v := remotestorage.Verified{Next: int64(pointer.End), End: int64(pointer.End)}
	bad := func(key string, base, next kafkaproto.Offset, reason string) {
		v.Bad = append(v.Bad, remotestorage.BadObject{Key: key, Base: int64(base), Next: int64(next), Reason: reason})
	}
	if local, start := l.LocalStart(), l.StartOffset(); from == 0 && start < local && (pointer.Start > start || pointer.End < local) {
		bad(where.Prefix(), start, local, "some of these offsets are neither local nor in the manifest")
	}
	if pointer.State == bucket.Off || pointer.Manifest == (bucket.Name{}) {
		return v, nil
	}
	m, err := remote.GetManifest(ctx, s.Uploader.Store(), where, pointer)
	if s.report(l, pointer.Manifest, err); remote.IsBad(err) {
		bad(where.ManifestKey(pointer.Manifest), pointer.Start, pointer.End, err.Error())
		return v, nil
	} else if err != nil {
		return v, err
	}
	for _, o := range m.Objects {
		if o.Next <= from {
			continue
		}
		if v.Objects > 0 && s.Clock.Steady() > began+verifyFor {
			v.Next = int64(o.Base)
			break
		}
		err := remote.VerifyObject(ctx, s.Uploader.Store(), where, o)
		if s.report(l, o.Name, err); remote.IsBad(err) {
			bad(where.DataKey(o.Name), o.Base, o.Next, err.Error())
		} else if err != nil {
			return v, err
		}
		v.Objects, v.Bytes = v.Objects+1, v.Bytes+o.Size
	}
	return v, nil
}

// report passes a result to the uploader, unless the store has failed.
func (s *Service) report(l *store.Log, name bucket.Name, err error) {
	if err == nil || remote.IsBad(err) {
		s.Uploader.Verified(l.ID(), name, err == nil)
	}
}
