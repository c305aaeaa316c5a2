package backup

import (
	"cmp"
	"context"
	"fmt"

	"github.com/sluicelog/sluice/controller/acl"
	"github.com/sluicelog/sluice/controller/meta"
	"github.com/sluicelog/sluice/kafkaproto/task"
)

// planReaders returns the ACLs that keep a copy from having more readers than its original (R21), and notes them.
func (s *Service) planReaders(p *topicPlan) []acl.Binding {
	var earlier *acl.Set
	if p.target.TopicByID(p.was.ID) == nil { // Its ACLs may have been deleted with it.
		earlier = p.old.ACLs()
	}

	var changed noteList
	for _, b := range s.o.Authorizer.DeletedACLs(p.wish.topic, earlier) {
		changed.add(deletedACLs, b.String())
	}

	closing := s.o.Authorizer.ClosingACLs(p.wish.topic, p.wish.name, earlier)
	for _, b := range closing {
		changed.add(closingACLs, fmt.Sprintf("%s %s for %.260q from %.60q", b.Permission, b.Operation, b.Principal, b.Host))
	}
	p.status.Changed = append(p.status.Changed, changed.wholeLines()...)
	return closing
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
