package api

import (
	"github.com/sluicelog/sluice/cmd/sluice/internal/audit"
	"github.com/sluicelog/sluice/controller/acl"
	"github.com/sluicelog/sluice/controller/meta"
)

// AuthorizeGroupChange applies the rules of IncrementalAlterConfigs to a change that a mirror makes for its owner, and
// returns the change with its author. Denials are not audited, because a mirror repeats the attempt every few seconds.
func (b *Broker) AuthorizeGroupChange(owner audit.Actor, change meta.AlterResource) (meta.AlterResource, error) {
	r, target := &Request{broker: b, owner: &owner}, acl.Group(change.Name)
	err := r.checkAlterConfigs(target)
	for _, op := range change.Ops {
		if err == nil && op.Op != meta.OpDelete {
			err = r.checkSetting(target, op.Name, op.Value)
		}
	}
	changes := []meta.AlterResource{change}
	r.recordDeadLetterAuthor(changes)
	return changes[0], err
}
