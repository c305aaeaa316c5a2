package api

import (
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/sluicelog/sluice/controller/acl"
	"github.com/sluicelog/sluice/controller/usage"
	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/kafkaproto/feature"
)

// limitedUser returns the user who is charged for what the request creates, or nil if there is no limit. A user who may
// change the limit is exempt, and so is everybody without an authorizer. Records name their users from level 7.
func (r *Request) limitedUser() *usage.User {
	b := r.broker
	if b.Authorizer == nil || b.Controller.Image().FeatureLevel() < feature.Level7 || b.Authorizer.Permits(r.actor(), acl.AlterConfigs, acl.Cluster()) {
		return nil
	}
	u := usage.NewUser(r.actor().Principal.String(), b.Config.Layers().BrokerNumber("sluice.user.max.bytes"), r.limitReached)
	if u != nil {
		u.RequestBytes = r.size
	}
	return u
}

// topicUser is limitedUser for a command that creates topics, partitions or group settings.
func (r *Request) topicUser() (name string, limit int64) {
	if u := r.limitedUser(); u != nil {
		return u.Name, u.MetadataLimit()
	}
	return "", 0
}

// sessionUser is limitedUser for a fetch session. A consumer works without one, so a rejection is no problem.
func (r *Request) sessionUser() *usage.User {
	u := r.limitedUser()
	if u != nil {
		u.Warn = r.warnLimit
	}
	return u
}

// LimitedUser implements producer.Sender.
func (op *produceOp) LimitedUser() string {
	name, _ := op.r.topicUser()
	return name
}

// Allowance implements producer.Payer.
func (op *produceOp) Allowance() (user string, bytes int64, borrows bool) {
	if u := op.r.limitedUser(); u != nil {
		return u.Name, u.Limit, u.Borrows
	}
	return op.r.actor().Principal.String(), 0, false
}

// Rejected implements producer.Sender.
func (op *produceOp) Rejected(err error) { op.b.LimitReached(err) }

// noteUserLimit lists the controller's error as a problem if it reports the limit of a user. Such a message starts with the user.
func (b *Broker) noteUserLimit(user string, err error) {
	if user != "" && kafkaproto.Code(err) == kerr.PolicyViolation.Code && strings.HasPrefix(*kafkaproto.Message(err), user+" ") {
		b.LimitReached(err)
	}
}

func (r *Request) limitReached(err error) {
	r.broker.LimitReached(err)
	r.warnLimit(err)
}

func (r *Request) warnLimit(err error) { r.rejectedEarly(r.resource(), err) }
