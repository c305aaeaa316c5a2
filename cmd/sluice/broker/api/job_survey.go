package api

import (
	"cmp"
	"context"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicelog/sluice/cmd/sluice/broker/access/authz"
	"github.com/sluicelog/sluice/cmd/sluice/calls"
	samples "github.com/sluicelog/sluice/cmd/sluice/calls/activity"
	"github.com/sluicelog/sluice/cmd/sluice/calls/authors"
	"github.com/sluicelog/sluice/controller/acl"
	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/kafkaproto/feature"
)

// reportJobs responds to a DescribeAcls request that has calls.Jobs.
func (b *Broker) reportJobs(r *Request, tags *kmsg.Tags) {
	q, err := calls.Jobs.Query(tags, authors.MaxJobQueryBytes)
	if err != nil {
		r.Respond(r.rejection(kafkaproto.Faultf(kerr.InvalidRequest, "The query for jobs must be JSON of at most %d bytes.", authors.MaxJobQueryBytes)))
		return
	}
	img := b.Controller.Image()
	report := authors.JobReport{MirroredBlocks: authz.MirroredBlocks(img)}
	respond := func(s *authz.Survey, err error) {
		report.Jobs = s.Jobs()
		if err != nil {
			report.Incomplete = "record copies of dead letters were not checked: " + err.Error()
		}
		r.Respond(taggedACLsResponse(calls.Jobs, report))
	}
	if q.Block == "" {
		b.surveyJobs(r, q, respond)
		return
	}

	if err := cmp.Or(r.check(acl.Alter, acl.Cluster()), b.Authorizer.CheckNew(img, r.Info().principal(), acl.BlockOf(q.Block))[0]); err != nil {
		r.Respond(r.rejection(err))
		return
	}
	report.Tokens = authz.TokensKnownTo(img, q.Block, b.nowMs())
	b.spawn(func() { // It waits for the other brokers.
		var open samples.Report
		if b.Node != nil {
			open = b.Node.Activity(connContext{context.Background(), r.Conn}, samples.Query{Principal: q.Block})
		}
		report.Name = b.Authorizer.MatchName(img, q.Block, b.Authn.PlainPrincipals(), open.Logins)
		b.surveyJobs(r, q, respond)
	})
}

// storedAuthors is the error of a broker without an authorizer. It lists the jobs that have authors, for exports and mirrors.
func (b *Broker) storedAuthors(r *Request) kmsg.Response {
	resp, jobs := r.rejection(errNoAuthorizer), b.Authorizer.Survey(b.Controller.Image(), authors.JobQuery{}, nil).Jobs()
	report := authors.JobReport{Jobs: slices.DeleteFunc(jobs, func(j authors.Job) bool { return j.Author == "" })}
	calls.Jobs.Put(&resp.(*kmsg.DescribeACLsResponse).UnknownTags, report)
	return resp
}

// surveyJobs reads the topics of the groups that copy records, one group at a time. The survey is usable after an error too.
func (b *Broker) surveyJobs(r *Request, q authors.JobQuery, done func(*authz.Survey, error)) {
	s := b.Authorizer.Survey(b.Controller.Image(), q, r.author(feature.Base))
	var next func(groups []string)
	next = func(groups []string) {
		if len(groups) == 0 || b.Shares == nil {
			done(s, nil)
			return
		}
		b.Shares.Topics(groups[0], func(topics []string, err error) {
			if s.Consumed[groups[0]] = topics; err != nil {
				done(s, err)
				return
			}
			next(groups[1:])
		})
	}
	next(s.CopyingGroups())
}

func taggedACLsResponse[Q, R any](tag calls.Tag[Q, R], value R) kmsg.Response {
	resp := kmsg.NewPtrDescribeACLsResponse()
	tag.Put(&resp.UnknownTags, value)
	return resp
}
