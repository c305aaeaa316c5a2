package backup

import (
	"cmp"
	"context"
	"fmt"
	"slices"

	"github.com/sluicelog/sluice/controller/acl"
	"github.com/sluicelog/sluice/controller/meta"
	"github.com/sluicelog/sluice/kafkaproto/task"
)

// planReaders returns the ACLs that keep a copy and its views from having more readers than their originals (R21), and notes them.
func (s *Service) planReaders(ctx context.Context, p *topicPlan) ([]acl.Binding, error) {
	later, err := s.readLaterHistory(ctx, p)
	if err != nil {
		return nil, err
	}

	var changed noteList
	closing, kept := s.o.Authorizer.ClosingACLs(p.wish.topic, p.wish.name, s.earlierACLs(p, p.was, later, &changed)...)
	for _, v := range p.views {
		original := v
		if later.outlived[v.Name] { // Its readers never saw the last records.
			original = p.was
		}
		ofView, keptOfView := s.o.Authorizer.ClosingACLs(original.Name, v.Name, s.earlierACLs(p, original, later, &changed)...)
		closing = append(closing, ofView...)
		kept = append(kept, keptOfView...)
	}

	for _, b := range kept {
		changed.add(keptGrants, b.String())
	}
	for _, b := range closing {
		text := fmt.Sprintf("%s %s for %.260q from %.60q", b.Permission, b.Operation, b.Principal, b.Host)
		if b.Name != p.wish.name {
			text += " on view " + b.Name
		}
		changed.add(closingACLs, text)
	}
	p.status.Changed = append(p.status.Changed, changed.wholeLines()...)
	return closing, nil
}

// laterHistory is what the backups after the chosen one say of a deleted topic and its views, by name.
type laterHistory struct {
	reused   map[string]bool     // another topic has had the name
	outlived map[string]bool     // the source of this view has a backup without it
	lastACLs map[string]*acl.Set // those of the last backup that has the original
}

// readLaterHistory reads the backups until the deletion. It looks for successors after that only if there is a later grant.
func (s *Service) readLaterHistory(ctx context.Context, p *topicPlan) (laterHistory, error) {
	later := laterHistory{reused: make(map[string]bool), outlived: make(map[string]bool), lastACLs: make(map[string]*acl.Set)}
	if s.o.Authorizer == nil || p.target.TopicByID(p.was.ID) != nil {
		return later, nil
	}

	backups, err := s.listBackups(ctx)
	if err != nil {
		return later, err
	}

	wanted := append(slices.Clone(p.views), p.was)
	hasGrants := func(t *meta.Topic) bool {
		lacksGrants := func(then *acl.Set) bool { return len(s.o.Authorizer.LaterGrants(t.Name, then)) > 0 }
		return lacksGrants(p.old.ACLs()) || lacksGrants(later.lastACLs[t.Name])
	}
	for _, e := range backups.of(p.target.LastBackup().Series).filter(func(e entry) bool { return e.sequence > p.wish.sequence }) {
		f, err := s.readIfIntact(ctx, e.name)
		if err != nil {
			return later, err
		}
		if f == nil {
			continue
		}

		img, err := f.image()
		if err != nil {
			return later, err
		}
		later.add(img, p.was, wanted)
		if img.TopicByID(p.was.ID) == nil && !slices.ContainsFunc(wanted, hasGrants) {
			break
		}
	}
	return later, nil
}

// add takes the backups from the oldest to the newest.
func (h laterHistory) add(img *meta.Image, source *meta.Topic, originals []*meta.Topic) {
	for _, t := range originals {
		if img.TopicByID(t.ID) == nil && img.TopicByID(source.ID) != nil {
			h.outlived[t.Name] = true
		}

		switch then := img.Topic(t.Name); {
		case then == nil:
		case then.ID != t.ID:
			h.reused[t.Name] = true
		default:
			h.lastACLs[t.Name] = img.ACLs()
		}
	}
}

// earlierACLs returns the ACLs of a deleted topic or view, because they may have been deleted with it: those of the chosen
// backup, and those of its last one, as the later uploads come back too. It returns none for one that exists.
//
// It adds the later grants, which would have applied without the deletion. But if the topic has a successor, a grant on its name
// may be meant for that alone.
func (s *Service) earlierACLs(p *topicPlan, t *meta.Topic, later laterHistory, changed *noteList) []*acl.Set {
	if p.target.TopicByID(t.ID) != nil {
		return nil
	}

	sets := []*acl.Set{p.old.ACLs()}
	if last := later.lastACLs[t.Name]; last != nil {
		sets = append(sets, last)
	}

	hasSuccessor := later.reused[t.Name] || later.reused[p.was.Name] || p.target.Topic(t.Name) != nil
	for i, earlier := range sets {
		for _, b := range s.o.Authorizer.DeletedACLs(t.Name, earlier) {
			changed.addOnce(deletedACLs, b.String())
		}
		for _, b := range s.o.Authorizer.LaterGrants(t.Name, earlier) {
			if !hasSuccessor || b.Name == acl.Wildcard {
				sets[i] = sets[i].With(b)
				changed.addOnce(laterGrants, b.String())
			}
		}
	}
	return sets
}

// createACLs fails unless all ACLs exist afterwards. It describes those that it has created.
func (s *Service) createACLs(ctx context.Context, bindings []acl.Binding) (created []string, failure error) {
	if len(bindings) == 0 {
		return nil, nil
	}
	ctx, cancel := task.WithTimeout(ctx, s.o.Clock, commandTimeout)
	defer cancel()

	result, err := task.Await(ctx, func(done func(meta.Result, error)) { s.o.Controller.Submit(meta.CreateACLs{Bindings: bindings}, done) })
	if err != nil {
		return nil, err
	}
	for n, err := range result.(meta.CreateACLsResult).Errs {
		failure = cmp.Or(failure, err)
		if err == nil {
			created = append(created, bindings[n].String())
		}
	}
	return created, failure
}
