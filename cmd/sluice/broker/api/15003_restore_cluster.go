package api

import (
	"cmp"

	"github.com/sluicelog/sluice/cmd/sluice/broker/features/objects/backup"
	"github.com/sluicelog/sluice/controller/acl"
	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/kafkaproto/restore"
)

// restoreCluster handles key 15003, version 0, which is a Sluice extension (docs/backup-and-migration/backup.md).
// ACL: Alter Cluster, and the permissions for everything that the backup holds.
func (b *Broker) restoreCluster(r *Request) {
	b.spawn(func() {
		req, resp := r.Body.(*restore.Request), new(restore.Response)
		var err error
		if req.Action.ForTopic() || !backup.IsAuthor(b.Controller.Image(), r.actor()) {
			err = r.check(acl.Alter, acl.Cluster())
		}
		if err == nil {
			resp.Report, err = b.Backups.Handle(r.actor(), req)
			for _, created := range resp.CreatedACLs {
				r.changed(acl.Topic(cmp.Or(req.As, req.Topic)), 0, "%s", created)
			}

			switch req.Action {
			case restore.Start:
				r.changed(acl.Cluster(), kafkaproto.Code(err), "restore from backup %d", resp.Backup.Sequence)
			case restore.Cancel:
				r.changed(acl.Cluster(), kafkaproto.Code(err), "cancel the restore")
			case restore.StartTopic:
				r.changed(acl.Topic(cmp.Or(req.As, req.Topic)), kafkaproto.Code(err), "restore topic %.260q from backup %d",
					req.Topic, cmp.Or(resp.Backup.Sequence, req.Backup))
			case restore.CancelTopic:
				if req.Topic == "" {
					r.changed(acl.Cluster(), kafkaproto.Code(err), "stop keeping the objects for all restores")
				} else {
					r.changed(acl.Topic(cmp.Or(req.As, req.Topic)), kafkaproto.Code(err), "cancel the restore")
				}
			case restore.HoldTopic:
				r.changed(acl.Topic(req.Topic), kafkaproto.Code(err), "keep the objects for a restore")
			case restore.PlanTopic:
				if req.DryRun && resp.PausedUntilMs != 0 {
					r.changed(acl.Topic(req.Topic), 0, "keep the objects for a restore")
				}
			default: // the other actions change nothing
			}
		}
		resp.ErrorCode, resp.ErrorMessage = kafkaproto.Code(err), kafkaproto.Message(err)
		r.Respond(resp)
	})
}
