package changelog

import (
	"fmt"

	"github.com/sluicelog/sluice/cmd/sluice/broker/access/audit"
	"github.com/sluicelog/sluice/cmd/sluice/broker/access/authz"
	"github.com/sluicelog/sluice/controller/meta"
)

// auditReplay writes an event for each version and each subject's settings that a replay has changed. author may be nil.
func auditReplay(log *audit.Log, author *meta.Author, topic string, cmd meta.ChangeSchemas) {
	var actor audit.Actor
	if author != nil {
		actor = authz.ActorOf(author)
	}
	actor.Request = "follow topic " + topic
	for _, v := range cmd.Updated {
		detail := fmt.Sprintf("register version %d with id %d", v.Version, v.ID)
		if v.Deleted {
			detail = fmt.Sprintf("delete version %d, permanent=false", v.Version)
		}
		log.Changed(actor, "Subject:"+v.Subject, detail, nil)
	}
	for _, v := range cmd.Removed {
		log.Changed(actor, "Subject:"+v.Subject, fmt.Sprintf("delete version %d, permanent=true", v.Version), nil)
	}
	for _, s := range cmd.Settings {
		log.Changed(actor, "Subject:"+s.Subject, fmt.Sprintf("set configuration %q and mode %q", s.Config, s.Mode), nil)
	}
}
