package mirror

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/sluicelog/sluice/cmd/sluice/broker/access/audit"
	"github.com/sluicelog/sluice/cmd/sluice/broker/access/authz"
	"github.com/sluicelog/sluice/cmd/sluice/broker/host"
	"github.com/sluicelog/sluice/cmd/sluice/internal/wording"
	"github.com/sluicelog/sluice/controller/meta"
	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/kafkaproto/feature"
	"github.com/sluicelog/sluice/kafkaproto/mirrors"
)

const (
	// maxRequestBytes limits a request, and so the stored settings of a mirror. A bundle of public CAs fits.
	maxRequestBytes = 384 << 10
	maxPatternBytes = 16 << 10
)

func invalidf(format string, args ...any) error {
	return kafkaproto.Faultf(kerr.InvalidRequest, format, args...)
}

// rejectf returns the error for a request that the state of the mirror or its source does not allow.
func rejectf(format string, args ...any) error {
	return kafkaproto.Faultf(kerr.PolicyViolation, format, args...)
}

// Handle executes a request that the caller has authorized. It blocks.
func (s *Service) Handle(actor audit.Actor, req *mirrors.Request) (all []mirrors.Status, err error) {
	err = host.ErrNotRunning
	s.o.Tasks.Run(context.Background(), func(ctx context.Context) { all, err = s.handle(ctx, actor, req) })
	return all, err
}

func (s *Service) handle(ctx context.Context, actor audit.Actor, req *mirrors.Request) ([]mirrors.Status, error) {
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	if size := len(req.AppendTo(nil)); size > maxRequestBytes {
		return nil, invalidf("the request has %d bytes and the limit is %d", size, maxRequestBytes)
	}
	if req.Action == mirrors.Describe && req.Name == "" {
		var all []mirrors.Status
		for m := range s.image.Load().Mirrors() {
			status := s.status(ctx, m, nil)
			if status.Partitions = nil; m.State == mirrors.Promoted { // the report can be large
				status.Notes, status.Repeats = nil, nil
			}
			all = append(all, status)
		}
		return all, nil
	}
	status, err := s.handleOne(ctx, actor, req)
	switch {
	case err == nil:
		return []mirrors.Status{status}, nil
	case len(status.Gaps) > 0:
		return []mirrors.Status{status}, err
	case errors.As(err, new(*kafkaproto.Fault)):
		return nil, err
	case isStop(err):
		return nil, rejectf("%s", textOf(err))
	}
	return nil, kafkaproto.Faultf(kerr.NetworkException, "%s", textOf(err))
}

func (s *Service) handleOne(ctx context.Context, actor audit.Actor, req *mirrors.Request) (none mirrors.Status, err error) {
	m := s.image.Load().Mirror(req.Name)
	switch {
	case (req.Action == mirrors.Create || req.Action == mirrors.Preview) && m != nil:
		return none, kafkaproto.Faultf(kerr.DuplicateResource, "mirror %s already exists", m.Name)
	case req.Action == mirrors.Create:
		return s.create(ctx, actor, req)
	case req.Action == mirrors.Preview:
		return s.preview(ctx, actor, req, newMirror(req.Name))
	case m == nil:
		return none, kafkaproto.Faultf(kerr.ResourceNotFound, "mirror %.260q does not exist", req.Name)
	case req.Action == mirrors.Describe, (req.Action == mirrors.Promote || req.Action == mirrors.Check) && m.State == mirrors.Promoted:
	case req.Action == mirrors.Promote:
		return s.promote(ctx, m, req)
	case req.Action == mirrors.Check:
		return s.check(ctx, m, req)
	case req.Action == mirrors.Delete:
		_, err = s.submit(ctx, meta.ChangeMirror{Mirror: *m, Delete: true})
	case m.State == mirrors.Promoting || m.State == mirrors.Promoted:
		err = rejectf("mirror %s is %s and cannot copy again", m.Name, m.State)
	case req.Action == mirrors.Alter:
		if err = s.previewLimits(ctx, actor, req, *m); err == nil {
			m, err = s.configure(ctx, actor, req, *m)
		}
	case req.Action == mirrors.Pause:
		m, err = s.enter(ctx, m, mirrors.Paused)
	case req.Action == mirrors.Resume:
		cmd := meta.ChangeMirror{Mirror: *m, Restart: true}
		cmd.Mirror.State, cmd.Mirror.PausedByPromotion = mirrors.Active, false
		if cmd.MayMissTombstones, err = acceptedTopics(s.image.Load(), m, req.Accept); err == nil {
			m, err = s.change(ctx, cmd)
		}
	default:
		err = invalidf("unknown action %.40q", req.Action)
	}
	if err != nil {
		return none, err
	}
	return s.status(ctx, m, nil), nil
}

// change submits a command and returns the mirror that it produced.
func (s *Service) change(ctx context.Context, cmd meta.ChangeMirror) (*meta.Mirror, error) {
	result, err := s.submit(ctx, cmd)
	if err != nil {
		return nil, err
	}
	m := s.image.Load().Mirror(cmd.Mirror.Name)
	if m == nil || m.Version != result.(meta.MirrorChanged).Version {
		return nil, rejectf("another request changed mirror %s; check its status", cmd.Mirror.Name)
	}
	return m, nil
}

func (s *Service) enter(ctx context.Context, m *meta.Mirror, state mirrors.State) (*meta.Mirror, error) {
	cmd := meta.ChangeMirror{Mirror: *m}
	cmd.Mirror.State, cmd.Mirror.PausedByPromotion = state, false
	return s.change(ctx, cmd)
}

// newMirror returns a mirror with the default settings.
func newMirror(name string) meta.Mirror {
	return meta.Mirror{Name: name, State: mirrors.Active, Pattern: ".*"}
}

// configure stores a new or altered mirror.
func (s *Service) configure(ctx context.Context, actor audit.Actor, req *mirrors.Request, next meta.Mirror) (m *meta.Mirror, err error) {
	next.Source, next.Pattern = *cmp.Or(req.Source, &next.Source), *cmp.Or(req.Topics, &next.Pattern)
	next.Throttle, next.ACLs = *cmp.Or(req.Throttle, &next.Throttle), *cmp.Or(req.ACLs, &next.ACLs)
	next.NoGroups = !*cmp.Or(req.Groups, new(!next.NoGroups))
	if req.Source != nil || req.Topics != nil || req.ACLs != nil || req.Groups != nil { // the caller must not borrow the owner's permissions
		err = s.o.Authorizer.CheckNewAuthor(actor)
		for _, t := range s.o.Controller.Image().MirroredBy(next.Name) {
			err = cmp.Or(err, s.o.Authorizer.CheckFormerAuthor(actor, next.Author(), t.Name))
		}
		if err != nil {
			return nil, err
		}
		next.SetAuthor(authz.AuthorOf(s.o.Controller.Image(), actor))
	}
	if err = s.validate(&next); err == nil && (req.Source != nil || req.Action != mirrors.Alter) {
		err = s.probe(ctx, &next)
	}
	if err != nil {
		return nil, err
	}
	return s.change(ctx, meta.ChangeMirror{Mirror: next})
}

func (s *Service) create(ctx context.Context, actor audit.Actor, req *mirrors.Request) (none mirrors.Status, err error) {
	if err := s.previewLimits(ctx, actor, req, newMirror(req.Name)); err != nil {
		return none, err
	}
	m, err := s.configure(ctx, actor, req, newMirror(req.Name))
	if err != nil {
		return none, err
	}
	var found notes
	if r, err := s.runner(m.Name); err == nil {
		bounded, cancel := context.WithTimeout(ctx, requestTimeout/2) // the active controller creates any remaining topics
		defer cancel()
		found = r.syncMetadata(bounded, m, 0)
	}
	return s.status(ctx, m, found), nil
}

func (s *Service) validate(m *meta.Mirror) error {
	switch {
	case meta.CheckTopicName(m.Name) != nil:
		return invalidf("invalid mirror name %.80q: use up to 249 letters, digits, '.', '_' and '-'", m.Name)
	case m.Pattern == "" || len(m.Pattern) > maxPatternBytes:
		return invalidf("the topic pattern must have 1 to %d bytes", maxPatternBytes)
	case m.Throttle < 0:
		return invalidf("the throttle is %d and must not be negative", m.Throttle)
	case m.ACLs && s.o.Authorizer == nil:
		return invalidf("copying ACLs needs authorizer.class.name on this cluster")
	}
	if _, err := compilePattern(m.Pattern); err != nil {
		return invalidf("invalid topic pattern: %s", textOf(err))
	}
	if m.NoGroups {
		return s.image.Load().FeatureLevel().Require(feature.Level6, "A mirror without groups")
	}
	return s.image.Load().FeatureLevel().Require(feature.Level5, "Mirroring")
}

// probe connects to the source of m, and records its cluster id and whether it offers two-phase commit.
func (s *Service) probe(ctx context.Context, m *meta.Mirror) error {
	client, err := connect(s.o.Network, s.vanished, m.Name, m.Source)
	if err != nil {
		return invalidf("invalid source settings: %s", textOf(err))
	}
	defer client.Close()
	if err := s.rejectHTTP(ctx, m); err != nil {
		return err
	}

	remote, err := client.catalog(ctx, m, []string{})
	if err != nil {
		return fmt.Errorf("%w (at %.300s)", err, wording.SomeOf(m.Source.Brokers))
	}
	if m.SourceCluster = remote.cluster; len(remote.cluster) > maxProducerName || remote.cluster == s.o.Controller.ClusterID() {
		return invalidf("the source is this cluster, or has an unusable cluster id (%.40q)", remote.cluster)
	}
	m.Facts, err = client.transactionFacts(ctx, m.Facts)
	return err
}

// status surveys a mirror. That also waits until all brokers have applied its last change.
func (s *Service) status(ctx context.Context, m *meta.Mirror, found notes) mirrors.Status {
	all := s.survey(ctx, surveyRequest{Mirror: m.Name})
	o := s.observe(m, all.Partitions, slices.Concat(found, all.Notes, m.Report))
	if m.State == mirrors.Promoted {
		return statusOf(m, o, nil)
	}
	return statusOf(m, o, gapsOf(o, nil))
}

func statusOf(m *meta.Mirror, o *observed, gaps []mirrors.Gap) mirrors.Status {
	found := slices.Clone(o.found)
	if m.PausedByPromotion {
		found.warnf("", "", "a promotion paused the mirror; if it was interrupted, repeat it or resume the mirror")
	}
	slices.SortFunc(found, func(a, b mirrors.Note) int {
		return cmp.Or(cmp.Compare(a.Group, b.Group), cmp.Compare(a.Topic, b.Topic), cmp.Compare(a.Text, b.Text))
	})
	status := mirrors.Status{
		Name: m.Name, State: m.State, From: m.Source.Brokers, Pattern: m.Pattern, Throttle: m.Throttle, ACLs: m.ACLs, NoGroups: m.NoGroups,
		Owner: m.Owner, PartitionCount: len(o.rows), Partitions: o.rows, Gaps: gaps,
	}
	for _, n := range slices.Compact(found) {
		var k kind
		if k, n.Text = classify(n); k == repeats {
			status.Repeats = append(status.Repeats, n)
		} else {
			status.Notes = append(status.Notes, n)
		}
	}
	for _, p := range o.rows {
		if p.State != mirrors.Copying {
			status.NotCopying++
		}
		if p.Lag < 0 || status.Lag < 0 {
			status.Lag = -1
		} else {
			status.Lag += p.Lag
		}
	}
	return status
}
