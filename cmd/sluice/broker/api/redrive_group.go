package api

import (
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/sluicelog/sluice/cmd/sluice/calls/finished"
	"github.com/sluicelog/sluice/kafkaproto"
)

// checkReserved fails for redrive's group while its topic exists. The commits of a member would discard the pending dead
// letters, and a deletion would make the finished ones pending again.
func (b *Broker) checkReserved(group string) error {
	if topic, ok := strings.CutPrefix(group, finished.GroupPrefix); !ok || b.Controller.Image().Topic(topic) == nil {
		return nil
	}
	return kafkaproto.Faultf(kerr.InvalidGroupID, "This group stores the progress of sluice redrive. "+
		"It takes no consumers, and cannot be deleted before its topic.")
}

// admitGroup responds with the error of checkReserved, if any.
func (b *Broker) admitGroup(r *Request, group string) bool {
	err := b.checkReserved(group)
	if err != nil {
		r.Respond(r.rejection(err))
	}
	return err == nil
}
