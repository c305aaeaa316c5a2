package backup

import (
	"cmp"
	"context"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/sluicelog/sluice/cmd/sluice/broker/access/audit"
	"github.com/sluicelog/sluice/cmd/sluice/broker/access/authz"
	"github.com/sluicelog/sluice/cmd/sluice/broker/host"
	"github.com/sluicelog/sluice/controller/config"
	"github.com/sluicelog/sluice/controller/meta"
	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/kafkaproto/feature"
	"github.com/sluicelog/sluice/kafkaproto/restore"
)

const planAttempts = 3

var clusterActions = []restore.Action{restore.Plan, restore.Start, restore.Describe, restore.Cancel, restore.List, restore.Find}

// IsAuthor reports whether a client started the restore. It may follow the restore whatever ACLs that brings back.
func IsAuthor(img *meta.Image, actor audit.Actor) bool {
	r := img.Restore()
	return r != nil && r.Author != nil && r.Author.Principal == actor.Principal.String() && r.Author.Host == authz.AuthorOf(img, actor).Host
}

// Handle serves a request of the restore's author, or of a client with Alter permission on the cluster. A nil Service
// reports that the broker has no object storage.
func (s *Service) Handle(actor audit.Actor, req *restore.Request) (restore.Report, error) {
	switch {
	case req.Action.ForTopic() && s == nil:
		return restore.Report{}, blockedf("this cluster has no object storage, so it has no backup of a topic; see %s", config.RemoteURLKey)
	case !req.Action.ForTopic() && !slices.Contains(clusterActions, req.Action):
		return restore.Report{}, kafkaproto.Faultf(kerr.InvalidRequest, "unknown action %.40q", req.Action)
	case s == nil:
		return restore.Report{}, blockedf("this cluster has no object storage; start its brokers with the old cluster's %s", config.RemoteURLKey)
	}
	report, err := restore.Report{}, host.ErrNotRunning
	s.o.Tasks.Run(context.Background(), func(ctx context.Context) { report, err = s.handle(ctx, actor, req) })
	if err != nil && kafkaproto.Code(err) == kerr.UnknownServerError.Code {
		err = kafkaproto.Faultf(kerr.KafkaStorageError, "%v", err)
	}
	return report, err
}

func (s *Service) handle(ctx context.Context, actor audit.Actor, req *restore.Request) (restore.Report, error) {
	img, err := s.freshImage(ctx)
	if err != nil {
		return restore.Report{}, err
	}
	r := img.Restore()
	switch {
	case req.Action.ForTopic():
		if err := authorizeTopicRequest(s.o.Authorizer, actor, req); err != nil {
			return restore.Report{}, err
		}
		return s.handleTopic(ctx, img, actor, req)
	case req.Action == restore.Cancel:
		return s.cancelRestore(ctx, img, actor)
	case req.Action == restore.List || req.Action == restore.Find:
		return s.browse(ctx, img, actor, req)
	case isDrill(img, req):
		return s.begin(ctx, img, actor, req)
	case r != nil && r.Cancelling:
		return restore.Report{}, blockedf("the restore is being cancelled; sluice cluster restore --cancel waits for that")
	case r == nil && req.Action == restore.Describe:
		return restore.Report{}, kafkaproto.Faultf(kerr.ResourceNotFound, "no restore has been started, or it was cancelled")
	case r == nil:
		return s.begin(ctx, img, actor, req)
	case req.Action == restore.Describe:
		return s.report(img), nil
	}
	other := req.Backup != 0 && req.Backup != r.Backup.Sequence || len(req.Exclude) > 0 && !slices.Equal(sorted(req.Exclude), r.Exclude)
	switch {
	case other && r.Stage == restore.Fencing:
		return s.begin(ctx, img, actor, req)
	case other && r.Stage == restore.Done:
		return restore.Report{}, blockedf("this cluster has restored backup %d; another backup or other exclusions need a new cluster", r.Backup.Sequence)
	case other:
		return restore.Report{}, blockedf("this cluster is restoring backup %d; for another backup or other exclusions, pass --cancel first", r.Backup.Sequence)
	case req.Action == restore.Plan || r.Stage == restore.Done:
		return s.report(img), nil
	}
	next := *r
	next.Version, next.Problem, next.Blocked = r.Version+1, "", false // the controller reports a problem again if it persists
	if r.Stage == restore.Fencing || req.AcceptLoss && !r.AcceptLoss {
		if err := authorizeCluster(s.o.Authorizer, actor); err != nil {
			return restore.Report{}, err
		}
	}
	if next.AcceptLoss = r.AcceptLoss || req.AcceptLoss; r.Stage == restore.Fencing {
		next.Author, next.ClaimUntilMs = authz.AuthorOf(img, actor), s.claimDeadline()
	}
	return s.change(ctx, meta.ChangeRestore{Next: next})
}

// isDrill reports whether a request asks what a restore would bring back if this cluster were lost.
func isDrill(img *meta.Image, req *restore.Request) bool {
	return req.Action == restore.Plan && req.Drill && !img.Restoring() && (img.Restore() != nil || img.CheckEmpty() != nil)
}

// begin makes a plan, and starts it if the request says so. Before the first topic is created it may replace another plan.
func (s *Service) begin(ctx context.Context, img *meta.Image, actor audit.Actor, req *restore.Request) (report restore.Report, err error) {
	c := choices{exclude: req.Exclude, acceptLoss: req.AcceptLoss, drill: isDrill(img, req), chosen: req.Backup != 0}
	c.authorize = func(topics []*meta.Topic) error { return authorizeHidden(s.o.Authorizer, actor, topics) }
	own := img.LastBackup().Series
	checks := []error{authorizeCluster(s.o.Authorizer, actor), img.FeatureLevel().Require(feature.Level6, "A restore")}
	if !c.drill {
		checks = append(checks, img.CheckEmpty())
	}
	if req.AcceptLoss && req.Action == restore.Start {
		checks = append(checks, img.FeatureLevel().Require(feature.Level7, "--accept-loss"))
	}
	for _, err := range checks {
		if err != nil {
			return report, err
		}
	}
	s.planning.Lock()
	defer s.planning.Unlock()
	p, err := s.planUnfenced(ctx, req.Backup, own, c)
	if err != nil {
		return report, err
	}
	if err := p.authorize(s.o.Authorizer, actor); err != nil {
		return report, err
	}
	if report.Status = p.status; req.Action == restore.Plan {
		for n := range p.topics {
			report.Partitions = append(report.Partitions, partitionsOf(&p.topics[n])...)
		}
		return report, nil
	}
	next := meta.Restore{
		Version: 1, Status: p.status, Series: p.series, Pinned: req.Backup != 0, Exclude: sorted(req.Exclude), Author: authz.AuthorOf(img, actor),
		ClaimUntilMs: s.claimDeadline(), AcceptLoss: req.AcceptLoss,
	}
	if next.Stage = restore.Fencing; img.Restore() != nil {
		next.Version = img.Restore().Version + 1
	}
	return s.change(ctx, meta.ChangeRestore{Next: next, NextProducerID: p.old.UnusedProducerID(s.nowMs())})
}

// planUnfenced plans while the old cluster may be running. Its manifests can then overtake the listed backups, so a refusal
// is repeated with newer ones.
func (s *Service) planUnfenced(ctx context.Context, sequence int64, own string, c choices) (p *plan, refusal error) {
	var newest name
	for range planAttempts {
		backups, err := s.listBackups(ctx)
		if err != nil {
			return nil, err
		}
		ignored := own
		if c.drill {
			if backups, ignored = backups.of(own), ""; len(backups) == 0 {
				return nil, kafkaproto.Faultf(kerr.ResourceNotFound, "the bucket has no backup of this cluster, which is not empty; see sluice remote status")
			}
		}
		chosen, err := backups.choose(sequence, ignored)
		if err != nil {
			return nil, err
		}
		if backups[len(backups)-1].name == newest {
			break
		}
		newest = backups[len(backups)-1].name
		if p, refusal = s.newPlan(ctx, backups, chosen, c); !isBlocked(refusal) {
			break
		}
	}
	return p, refusal
}

// claimDeadline ends the period in which a client's request lets the controller claim the prefix (R6). It leaves time for a
// failover, and for a second claim if the old owner overwrites the first.
func (s *Service) claimDeadline() int64 {
	return s.nowMs() + max(s.o.Config.Broker().Remote.Lease(), commandTimeout).Milliseconds()
}

func (s *Service) change(ctx context.Context, c meta.ChangeRestore) (restore.Report, error) {
	if err := s.submitChange(ctx, c); err != nil {
		return restore.Report{}, err
	}
	return s.report(s.o.Controller.Image()), nil
}

func (s *Service) submitChange(ctx context.Context, c meta.Command) error {
	err := s.submit(ctx, c)
	if kafkaproto.Code(err) == kerr.InvalidUpdateVersion.Code { // the client repeats the request
		return kafkaproto.Faultf(kerr.RequestTimedOut, "the restore has changed meanwhile")
	}
	return err
}

func (s *Service) report(img *meta.Image) restore.Report {
	report := restore.Report{Status: cmp.Or(img.Restore(), new(meta.Restore)).Status}
	if report.Stage != restore.Done {
		return report
	}
	for restored := range img.RestoredTopics() {
		report.Partitions = append(report.Partitions, partitionsOf(restored)...)
		report.Leaderless += s.leaderless(img.Topic(restored.Name))
	}
	return report
}

// leaderless counts the partitions of a topic that have no leader. The topic may be nil.
func (s *Service) leaderless(t *meta.Topic) (count int) {
	for n := 0; t != nil && n < len(t.Partitions); n++ {
		if _, _, ok := s.o.Peers.Leader(kafkaproto.PartitionID{Topic: t.ID, Partition: int32(n)}); !ok {
			count++
		}
	}
	return count
}

func sorted(names []string) []string { return slices.Compact(slices.Sorted(slices.Values(names))) }
