package meta

import (
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/sluicelog/sluice/controller/config"
	"github.com/sluicelog/sluice/kafkaproto"
)

// settleSuspension adapts the next overrides of a topic. A replacement that omits the suspension keeps it. A change to false
// removes the setting, so that a restored topic ends with the settings that it had. A topic that was created with false keeps it.
func settleSuspension(old, next map[string]string, replace bool) {
	switch value := next[config.CleanupSuspendedKey]; {
	case value == "false" && old[config.CleanupSuspendedKey] != "false":
		delete(next, config.CleanupSuspendedKey)
	case value == "" && replace && old[config.CleanupSuspendedKey] == "true":
		next[config.CleanupSuspendedKey] = "true"
	}
}

// checkSuspension rejects a client's request to remove the suspension. A reconciler sends that for each setting that it
// does not know, so it is no confirmation by an operator.
func (e *execution) checkSuspension(r AlterResource) error {
	removes := func(op AlterOp) bool { return op.Name == config.CleanupSuspendedKey && op.Op == OpDelete }
	if r.Type != ResourceTopic || !slices.ContainsFunc(r.Ops, removes) || e.image.Topic(r.Name).Config[config.CleanupSuspendedKey] != "true" {
		return nil
	}
	return kafkaproto.Faultf(kerr.PolicyViolation, "Retention and compaction of topic %s wait for an operator. Check its settings, "+
		"then run `sluice topic alter %[1]s -c %[2]s=false`.", r.Name, config.CleanupSuspendedKey)
}
