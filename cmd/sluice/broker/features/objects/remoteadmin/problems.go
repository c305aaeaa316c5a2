package remoteadmin

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/sluicelog/sluice/cmd/sluice/broker/features/objects/ownership"
	"github.com/sluicelog/sluice/cmd/sluice/broker/features/objects/tiering"
	"github.com/sluicelog/sluice/cmd/sluice/calls/health"
	"github.com/sluicelog/sluice/cmd/sluice/internal/wording"
	"github.com/sluicelog/sluice/controller/config"
	"github.com/sluicelog/sluice/kafkaproto/remotestorage"
)

const (
	// failingAfter is how long uploads or backups may fail before that is a problem.
	failingAfter = 15 * time.Second
	retryRemedy  = "correct the cause; the broker retries, and sluice remote status shows the progress"
)

// Problems implements host.Part.
func (s *Service) Problems() []health.Problem {
	return slices.Concat(s.ownProblems(), s.Backups.PauseProblems(), *s.controllers.Load())
}

// ownProblems returns the problems that need no other node.
func (s *Service) ownProblems() (all []health.Problem) {
	img, settings := s.Controller.Image(), s.Config.Broker().Remote
	if !s.Enabled() {
		if img.RemoteOwner().Established && len(s.tieredTopics(nil)) > 0 {
			all = append(all, unusable("the cluster has tiered topics, but "+config.RemoteURLKey+" is not set; "+
				"records that are only in object storage cannot be read", "give every broker the sluice.remote.* settings, and restart it"))
		}
		return all
	}
	status, late := s.Ownership.Status(), 2*settings.UploadInterval+time.Minute
	if status.Problem != "" {
		all = append(all, unusable(status.Cause, status.Remedy))
	}
	switch failure, since := s.Backups.Failure(); {
	case status.State != ownership.Owned || img.Restoring():
	case s.BackupAge() > late+settings.Lease():
		all = append(all, health.Problem{Kind: "remote_backup_late",
			Text: fmt.Sprintf("no backup of the metadata was written for over %v", late), Remedy: "see the active controller's log"})
	case failure != "" && s.Clock.Steady()-since >= failingAfter:
		all = append(all, health.Problem{Kind: "remote_upload_failing",
			Text: "backups of the metadata fail (" + failure + ")", Remedy: retryRemedy})
	}
	return slices.Concat(all, s.activeProblems(), partitionProblems(s.Uploader.Statuses(), late))
}

// activeProblems returns the problems that only the active controller knows.
func (s *Service) activeProblems() []health.Problem {
	all := s.Backups.Problems()
	if failure := s.Ownership.PurgeFailure(); failure != "" {
		all = append(all, health.Problem{Kind: "remote_purge_failing",
			Text:   "objects of a deleted topic remain (" + failure + ")",
			Remedy: "allow deletions, and remove the object's hold, lock or snapshots; the controller retries"})
	}
	return all
}

func unusable(cause, remedy string) health.Problem {
	return health.Problem{Kind: "remote_unusable", Text: cause, Remedy: remedy}
}

// partitionProblems returns one problem of each kind, with the reason of its first partition.
func partitionProblems(all []tiering.Status, late time.Duration) (problems []health.Problem) {
	for _, check := range []struct {
		kind, text, remedy string
		reason             func(*tiering.Status) string // "": not affected
	}{
		{"remote_bad_object", "with a missing or corrupt object",
			"put the object back, or delete the records up to its end; sluice remote verify lists the offsets of each bad object",
			func(p *tiering.Status) string { return wording.SomeOf(p.BadObjects) }},
		{"remote_expiring", "with objects that the bucket will delete before their retention ends",
			"remove the lifecycle rule or limit it to noncurrent versions; a shorter retention.ms helps only if cleanup.policy includes delete",
			func(p *tiering.Status) string { return onlyIf(p.Expiry.Announced(), p.Expiry.Describe("one of them")) }},
		{"remote_stopped", "with stopped uploads",
			"correct the cause, or discard the objects with remote.storage.enable=false and remote.log.delete.on.disable=true",
			func(p *tiering.Status) string { return p.Stopped }},
		{"remote_stale", "with a stale backup", retryRemedy,
			func(p *tiering.Status) string { return onlyIf(p.Stale, cmp.Or(p.Failure, staleReason)) }},
		{"remote_upload_failing", "with failing uploads", retryRemedy,
			func(p *tiering.Status) string {
				return onlyIf(p.FailingFor >= failingAfter && len(p.BadObjects) == 0, p.Failure)
			}},
		{"remote_upload_lag", fmt.Sprintf("with records that were not uploaded within %v", late), retryRemedy, func(p *tiering.Status) string {
			return onlyIf(p.PendingAge > late && !p.Paused && p.Stopped == "",
				cmp.Or(p.Failure, "check the ownership, open transactions and the copy rate limit"))
		}},
	} {
		p := health.Problem{Kind: check.kind, Remedy: check.remedy}
		for i := range all {
			if reason := check.reason(&all[i]); reason != "" {
				p.Text = cmp.Or(p.Text, fmt.Sprintf("partitions %s (%s)", check.text, reason))
				p.Topics = append(p.Topics, fmt.Sprintf("%s/%d", all[i].TP.Topic, all[i].TP.Partition))
			}
		}
		if len(p.Topics) > 0 {
			problems = append(problems, p)
		}
	}
	return problems
}

func onlyIf(condition bool, text string) string {
	if condition {
		return text
	}
	return ""
}

// onWire converts problems to the form of the RemoteStorage response, which has no field for the remedy.
func onWire(all []health.Problem) (converted []remotestorage.Problem) {
	for _, p := range all {
		if p.Kind == "remote_upload_failing" { // the partitions of the response have the failure
			continue
		}
		if p.Kind == "purges_paused" { // clients take every problem of the response for an error
			continue
		}
		text := p.Text + "; " + p.Remedy
		if rest, found := strings.CutPrefix(p.Text, "partitions "); found {
			what, reason, _ := strings.Cut(rest, " (")
			text = fmt.Sprintf("%s %s: %s (%s", wording.Count(int64(len(p.Topics)), "partition"), what, wording.SomeOf(slices.Clone(p.Topics)), reason)
		} else if len(p.Topics) > 0 {
			text = p.String() + "; " + p.Remedy
		}
		converted = append(converted, remotestorage.Problem{Kind: p.Kind, Text: text, Partitions: p.Topics})
	}
	return converted
}
