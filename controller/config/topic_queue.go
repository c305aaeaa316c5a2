package config

import (
	"fmt"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/sluicelog/sluice/kafkaproto"
)

// AcceptsDeadLettersKey lets a topic take the dead letters of share groups.
const AcceptsDeadLettersKey = "errors.deadletterqueue.group.enable"

// maxAckedGroups bounds the coordinator requests that one topic's retention causes.
const maxAckedGroups = 100

func ackedGroups() Valid {
	return Valid{Text: fmt.Sprintf("up to %d group ids", maxAckedGroups), check: func(name, value string) error {
		if n := strings.Count(value, ",") + 1; n > maxAckedGroups {
			return sentence(fmt.Sprintf("%s lists %d groups; the limit is %d.", name, n, maxAckedGroups))
		}
		return checkValueSize(name, value)
	}}
}

// setQueue reads the queue settings. Under acked retention no broker default may remove a record, even
// if that default changes after the topic was validated.
func (t *Topic) setQueue(r reader, overrides map[string]string) {
	t.StrictOrder = r.flag("order.strict")
	t.DeadLetters = r.flag("errors.deadletterqueue.group.enable")
	if r.str("retention.policy") != "acked" {
		return
	}
	t.AckedGroups, t.AckedDelay = splitList(r.str("retention.acked.groups")), r.millis("retention.acked.delay.ms")
	t.Compact, t.Delete = false, true
	if _, set := overrides["retention.ms"]; !set {
		t.RetentionAge = -1
	}
	if _, set := overrides["retention.bytes"]; !set {
		t.RetentionBytes = -1
	}
}

func validateQueueTopic(r reader) error {
	acked, groups := r.str("retention.policy") == "acked", r.str("retention.acked.groups")
	switch {
	case acked && groups == "":
		return invalidConfigf("retention.policy=acked requires at least one group in retention.acked.groups.")
	case !acked && groups != "":
		return invalidConfigf("retention.acked.groups requires retention.policy=acked. Set or delete both together.")
	case acked && r.str("cleanup.policy") != "delete":
		return invalidConfigf("retention.policy=acked requires cleanup.policy=delete, but it is '%s'.",
			r.str("cleanup.policy"))
	case r.flag("order.strict") && r.flag("errors.deadletterqueue.group.enable"):
		return invalidConfigf("A dead-letter topic cannot have order.strict=true, because a dead letter can be written twice.")
	}
	return nil
}

func invalidConfigf(format string, args ...any) error {
	return kafkaproto.Faultf(kerr.InvalidConfig, format, args...)
}
