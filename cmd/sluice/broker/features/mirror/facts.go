package mirror

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"unicode/utf8"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicelog/sluice/cmd/sluice/broker/access/authz"
	"github.com/sluicelog/sluice/controller/acl"
	"github.com/sluicelog/sluice/controller/meta"
	"github.com/sluicelog/sluice/kafkaproto/phases"
)

const (
	// maxProducers and maxProducerName limit the transactional ids that a mirror remembers.
	maxProducers    = 1000
	maxProducerName = 255
	// maxACLs limits the ACLs that a mirror copies.
	maxACLs = 10_000
)

// syncFacts copies the ACLs, and records what a forced promotion must know when the source is gone. Saving the facts
// also moves the producer ids of a cluster whose mirror an older release created.
func (r *runner) syncFacts(ctx context.Context, m *meta.Mirror, matched []string) (found notes) {
	facts, err := r.source.transactionFacts(ctx, m.Facts)
	found.fail(gapSource, "", "", err)
	changed := facts.TwoPhase != m.Facts.TwoPhase || !maps.Equal(facts.Producers, m.Facts.Producers)
	if err == nil && (changed || r.image.Load().NextProducerID() < meta.MirrorProducerIDs) {
		found.fail(gapCluster, "", "", r.saveFacts(ctx, m, facts))
	}
	if len(found) > 0 || !m.ACLs {
		return found
	}
	if err := r.syncACLs(ctx, m, facts, matched, &found); err != nil {
		found.fail(gapACLs, "", "", fmt.Errorf("ACLs are not copied: %s", textOf(err)))
	}
	return found
}

func (r *runner) saveFacts(ctx context.Context, m *meta.Mirror, facts meta.MirrorFacts) error {
	_, err := r.submit(ctx, meta.SyncMirror{Mirror: m.Name, Version: m.Version, Facts: &facts})
	return err
}

// transactionFacts returns facts with the source's current support for two-phase commit and its transactional ids.
func (s source) transactionFacts(ctx context.Context, facts meta.MirrorFacts) (meta.MirrorFacts, error) {
	offered, err := s.apis(ctx)
	if err != nil {
		return facts, err
	}
	facts.TwoPhase = facts.TwoPhase || offered[kmsg.InitProducerID] >= phases.InitVersion
	if !facts.TwoPhase {
		return facts, nil
	}
	// The names are a convenience: without one, the operator decides by producer id.
	if listed, err := kmsg.NewPtrListTransactionsRequest().RequestWith(ctx, s); err == nil && listed.ErrorCode == 0 {
		facts.Producers = make(map[string]int64)
		for _, t := range listed.TransactionStates {
			wanted := len(listed.TransactionStates) <= maxProducers || t.TransactionState == "Ongoing"
			if id := t.TransactionalID; wanted && len(facts.Producers) < maxProducers && len(id) <= maxProducerName && utf8.ValidString(id) {
				facts.Producers[id] = t.ProducerID
			}
		}
	}
	return facts, nil
}

func hashOf(b acl.Binding) string { return authz.HashOf(b) }

// syncACLs creates the source's ACLs, and deletes those that the mirror created and the source no longer has.
// It covers the mirrored topics, and the matched ones that are yet to be created.
func (r *runner) syncACLs(ctx context.Context, m *meta.Mirror, facts meta.MirrorFacts, matched []string, found *notes) error {
	img := r.image.Load()
	topics := slices.DeleteFunc(slices.Clone(matched), func(name string) bool { return img.Topic(name) != nil })
	for _, t := range img.MirroredBy(m.Name) {
		topics = append(topics, t.Name)
	}
	missing, unlisted, err := r.wantedACLs(ctx, topics, found)
	if err = cmp.Or(r.require(m, acl.Alter, acl.Cluster()), err); err != nil {
		return err
	}
	var owned []string
	var revoke []acl.Binding
	for _, b := range img.ACLs().All() {
		hash := hashOf(b)
		if _, ours := slices.BinarySearch(facts.ACLs, hash); ours {
			owned = append(owned, hash)
			if _, wanted := missing[hash]; !wanted && !unlisted.mayNeed(b) {
				revoke = append(revoke, b)
			}
		}
		delete(missing, hash)
	}
	if len(missing) > 0 && !r.copiesWideACLs() {
		withholdClaimed(missing, localClaims(img), found)
	}
	withheld := r.withholdBlocks(img, m, missing, found)
	// Ownership is recorded first, so that a crash cannot leave an ACL that is never revoked.
	owned = slices.AppendSeq(owned, maps.Keys(missing))
	if slices.Sort(owned); !slices.Equal(owned, facts.ACLs) {
		facts.ACLs = owned
		if err := r.saveFacts(ctx, m, facts); err != nil {
			return err
		}
	}
	if err := r.createACLs(ctx, m, slices.Collect(maps.Values(missing))); err != nil {
		return err
	}
	if err = r.deleteACLs(ctx, m, revoke); err == nil && len(missing)+len(revoke) > 0 {
		r.log.Info("copied ACL changes from the source", "created", len(missing), "deleted", len(revoke), "owner", m.Owner)
	}
	return cmp.Or(err, withheld, unlisted.reason)
}
