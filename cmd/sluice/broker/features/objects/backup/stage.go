package backup

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/sluicelog/sluice/cmd/sluice/broker/features/objects/tiering"
	"github.com/sluicelog/sluice/controller/meta"
	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/kafkaproto/task"
	"github.com/sluicelog/sluice/log/bucket"
	"github.com/sluicelog/sluice/log/gate"
	"github.com/sluicelog/sluice/log/remote"
	"github.com/sluicelog/sluice/log/salvage"
)

// A partition that cannot continue from its newest manifest gets a new one, in the term before that of its seed. It is
// staged under a key that no leader or plan reads, and published as the last step of the restore (R11).

const (
	stagedSuffix   = ".staged"
	firstRewritten = tiering.FirstRewritten
	stageWorkers   = 8
)

// stagedManifest is a manifest of a restore.
type stagedManifest struct {
	bucket.Partition
	topic string
	name  bucket.Name
}

func (m stagedManifest) key() string { return m.ManifestKey(m.name) + stagedSuffix }

func isStaged(seed meta.Seed) bool {
	name, ok := bucket.ParseName(seed.Manifest)
	return ok && name.Term == seed.Term-1
}

func stagedManifests(img *meta.Image) (all []stagedManifest) {
	for restored := range img.RestoredTopics() {
		for n, seed := range restored.Seeds {
			if t := img.Topic(restored.Name); t != nil && isStaged(seed) {
				name, _ := bucket.ParseName(seed.Manifest)
				all = append(all, stagedManifest{bucket.Partition{Topic: t.ID, Index: int32(n)}, t.Name, name})
			}
		}
	}
	return all
}

// stage writes the manifests that a plan needs, and makes its seeds name them.
func (s *Service) stage(ctx context.Context, p *plan) error {
	type task struct {
		found *stored
		seed  *meta.Seed
	}
	var tasks []task
	for _, t := range p.topics {
		for n := range t.Seeds {
			if found := p.replaced[bucket.Partition{Topic: p.old.Topic(t.Name).ID, Index: int32(n)}]; found != nil && !isStaged(t.Seeds[n]) {
				tasks = append(tasks, task{found, &t.Seeds[n]})
			}
		}
	}
	return inParallel(ctx, stageWorkers, tasks, func(t task) error {
		err := s.retry(ctx, func() error { return s.stageOne(ctx, t.found, t.seed) })
		if unreadable(err) {
			return blockedf("%v; repair that, or cancel the restore and exclude the topic", err)
		}
		return err
	})
}

func (s *Service) stageOne(ctx context.Context, found *stored, seed *meta.Seed) error {
	last := bucket.Name{Term: seed.Term - 1, Counter: firstRewritten}
	name := func() bucket.Name { last.Counter++; return last }
	m, err := s.finishManifest(ctx, found.replacement, found.patches, name)
	if err != nil {
		return err
	}
	data, crc := bucket.EncodeManifest(m)
	key := stagedManifest{Partition: m.Partition, name: m.Name}.key()
	if err := s.watched().Put(ctx, key, bucket.BodyOf(append([]byte(found.newest.String()), data...))); err != nil {
		return err
	}
	seed.Manifest, seed.CRC = m.Name.String(), crc
	return nil
}

// finishManifest writes the objects that a planned manifest lacks, and returns a named copy from which a log can continue.
func (s *Service) finishManifest(ctx context.Context, planned *bucket.Manifest, patches []patch, name func() bucket.Name) (*bucket.Manifest, error) {
	m, err := writePatches(ctx, s.watched(), planned, patches, name)
	if err == nil {
		m, err = remote.AbortSplit(ctx, s.watched(), m, name)
	}
	if err != nil {
		return nil, err
	}

	for n, o := range m.Objects {
		if o.IsGap() {
			m.Objects[n].Name = name()
		}
	}
	m.Name = name()
	return m, m.Validate()
}

// readStaged returns a staged manifest, and the name of the newest one at the time of the plan.
func (s *Service) readStaged(ctx context.Context, at stagedManifest) (m *bucket.Manifest, crc uint32, replaced bucket.Name, err error) {
	data, err := bucket.ReadAll(ctx, s.watched(), at.key(), maxFileSize)
	if err != nil {
		return nil, 0, replaced, err
	}
	size := min(len(at.name.String()), len(data))
	replaced, ok := bucket.ParseName(string(data[:size]))
	if m, crc, err = bucket.DecodeManifest(data[size:]); err == nil && (!ok || m.Name != at.name || m.Partition != at.Partition) {
		err = kafkaproto.Corruptf("%s has another content", at.key())
	}
	return m, crc, replaced, err
}

// lastUsed returns the greatest name of the old cluster that a staged manifest accounts for.
func lastUsed(m *bucket.Manifest, replaced bucket.Name) (last bucket.Name) {
	for _, o := range m.Objects {
		name := o.Name
		if name.Term == m.Name.Term { // the restore has replaced an object of that manifest
			name = replaced
		}
		if name.Compare(last) > 0 {
			last = name
		}
	}
	return last
}

// covers reports whether a manifest ends where another one does. The objects of that one are then not late, although the
// restore of an earlier backup may prefer older objects to them.
func (s *Service) covers(ctx context.Context, m *bucket.Manifest, other bucket.Name) bool {
	replaced, _, err := s.readManifest(ctx, m.Partition, other)
	return err == nil && replaced.State != bucket.Off && replaced.End == m.End
}

// protect keeps the restored partition from deleting the old cluster's objects that arrive later (R13).
func (s *Service) protect(ctx context.Context, p bucket.Partition, after bucket.Name, seedTerm uint64) error {
	key := tiering.LateKey(p, after, bucket.Name{Term: seedTerm - salvage.TermGap/2}) // below the terms of any restore or recovery
	return s.retry(ctx, func() error { return s.watched().Put(ctx, key, bucket.BodyOf([]byte("late\n"))) })
}

// protectUnstaged calls protect for the tiered partitions that continue from the newest manifest, or from none.
func (s *Service) protectUnstaged(ctx context.Context, img *meta.Image) error {
	seeds := make(map[bucket.Partition]meta.Seed)
	for restored := range img.RestoredTopics() {
		for n, seed := range restored.Seeds {
			if t := img.Topic(restored.Name); t != nil && isTiered(t) && !isStaged(seed) {
				seeds[bucket.Partition{Topic: t.ID, Index: int32(n)}] = seed
			}
		}
	}
	return inParallel(ctx, manifestWorkers, slices.Collect(maps.Keys(seeds)), func(p bucket.Partition) error {
		after, _ := bucket.ParseName(seeds[p].Manifest)
		return s.protect(ctx, p, after, seeds[p].Term)
	})
}

// publish makes the staged manifests the newest ones, unless another cluster has uploaded since the plan (R7).
func (s *Service) publish(ctx context.Context, img *meta.Image) error {
	return inParallel(ctx, manifestWorkers, stagedManifests(img), func(at stagedManifest) error {
		found, err := s.listUnder(ctx, at.Prefix())
		if err != nil {
			return err
		}
		var newest bucket.Name
		if found := found[at.Topic][at.Index]; found != nil {
			newest = found.newest
		}
		if newest != at.name {
			m, _, replaced, err := s.readStaged(ctx, at)
			if errors.Is(err, bucket.ErrNotFound) || err == nil && replaced != newest {
				return supersededError(at.topic, int(at.Index))
			} else if err != nil {
				return err
			}
			after := lastUsed(m, replaced)
			if img.Restore().Pinned && replaced.Compare(after) > 0 && s.covers(ctx, m, replaced) {
				after = replaced
			}
			if err := s.protect(ctx, at.Partition, after, at.name.Term+1); err != nil {
				return err
			}
			if _, err := remote.PutManifest(ctx, s.watched(), m); err != nil {
				return err
			}
		}
		return s.remove(ctx, at.key(), gate.Copy("the published manifest", nil))
	})
}

// unstage deletes everything that the restore has written for its partitions.
func (s *Service) unstage(ctx context.Context, img *meta.Image) error {
	if s.disowned() { // the owner may rely on it
		return nil
	}
	return inParallel(ctx, manifestWorkers, stagedManifests(img), func(at stagedManifest) error {
		term, _, _ := strings.Cut(at.name.String(), "-")
		var keys []string
		err := s.watched().List(ctx, at.Prefix()+term, func(item bucket.Item) error { keys = append(keys, item.Key); return nil })
		for n := len(keys) - 1; n >= 0 && err == nil; n-- { // the manifest before its objects
			err = s.remove(ctx, keys[n], gate.Command("sluice cluster restore --cancel"))
		}
		return err
	})
}

func (s *Service) remove(ctx context.Context, key string, why gate.Reason) error {
	ctx, cancel := task.WithTimeout(ctx, s.o.Clock, storeTimeout)
	defer cancel()
	if err := s.o.Gate.Pass(key, why, func() error { return s.o.Bucket.Delete(ctx, key) }); err != nil {
		return fmt.Errorf("delete %s: %w", key, err)
	}
	return nil
}
