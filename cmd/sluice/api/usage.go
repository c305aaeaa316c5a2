package api

import (
	"github.com/sluicelog/sluice/controller/acl"
	"github.com/sluicelog/sluice/controller/usage"
	"github.com/sluicelog/sluice/kafkaproto/feature"
)

// limitedUser returns the user who is charged for what the request creates, or nil if there is no limit. A user who may
// change the limit is exempt, and so is everybody without an authorizer. Records name their users from level 7.
func (r *Request) limitedUser() *usage.User {
	b := r.broker
	if b.Authorizer == nil || b.Controller.Image().FeatureLevel() < feature.Level7 || b.Authorizer.Permits(r.actor(), acl.AlterConfigs, acl.Cluster()) {
		return nil
	}
	limit := usage.Limit(b.Config.Layers().BrokerNumber("sluice.user.max.bytes"))
	if limit == 0 {
		return nil
	}
	return &usage.User{Name: r.actor().Principal.String(), Limit: limit, RequestBytes: r.size, Warn: r.warnLimit}
}

// topicUser is limitedUser for a command that creates topics or partitions.
func (r *Request) topicUser() (name string, limit int64) {
	if u := r.limitedUser(); u != nil {
		return u.Name, u.Limit
	}
	return "", 0
}

func (r *Request) warnLimit(err error) {
	r.Conn.Warn("limit "+r.row.Name, "request rejected by a limit", "api", r.row.Name, "error", err)
}
