package api

import (
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicelog/sluice/cmd/sluice/broker/access/audit"
	"github.com/sluicelog/sluice/controller/meta"
	"github.com/sluicelog/sluice/kafkaproto"
)

// AuthorizeGroupChange applies the rules of IncrementalAlterConfigs to a change that a mirror makes for its owner, and
// returns the change with its author. Denials are not audited, because a mirror repeats the attempt every few seconds.
func (b *Broker) AuthorizeGroupChange(owner audit.Actor, change meta.AlterResource) (meta.AlterResource, error) {
	resource := kmsg.IncrementalAlterConfigsRequestResource{ResourceType: kmsg.ConfigResourceTypeGroupConfig, ResourceName: change.Name}
	for _, op := range change.Ops {
		resource.Configs = append(resource.Configs, kmsg.IncrementalAlterConfigsRequestResourceConfig{
			Name: op.Name, Op: kmsg.IncrementalAlterConfigOp(op.Op), Value: op.Value,
		})
	}
	r := &Request{Key: int16(kmsg.IncrementalAlterConfigs), broker: b, owner: &owner}
	req := &kmsg.IncrementalAlterConfigsRequest{Resources: []kmsg.IncrementalAlterConfigsRequestResource{resource}}
	if denial := incrementalAlterConfigsRule(r, req); denial != nil {
		for _, amendment := range r.hooks.amendments {
			amendment(denial)
		}
		row := denial.(*kmsg.IncrementalAlterConfigsResponse).Resources[0]
		return change, kafkaproto.Faultf(kerr.TypedErrorForCode(row.ErrorCode), "%s", unnull(row.ErrorMessage))
	}
	changes := []meta.AlterResource{change}
	r.recordAuthors(changes)
	return changes[0], nil
}
