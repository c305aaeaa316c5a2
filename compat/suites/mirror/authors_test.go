package mirror

import (
	"fmt"
	"maps"
	"strings"
	"testing"

	"github.com/sluicelog/sluice/compat/rigs/bubble"
	"github.com/sluicelog/sluice/compat/rigs/site"
	"github.com/sluicelog/sluice/kafkaproto/restore"
)

// jobState is the author of a job, and whether it is stopped.
type jobState struct {
	author  string
	stopped bool
}

// jobs returns every job but the mirrors, by kind and name.
func (s securedSite) jobs() map[string]jobState {
	all := make(map[string]jobState)
	for _, j := range site.JSON[[]struct{ Kind, Name, Author, Stopped string }](s.Site, "acl authors") {
		if j.Kind != "mirror" {
			all[j.Kind+" "+j.Name] = jobState{j.Author, j.Stopped != ""}
		}
	}
	return all
}

func (s securedSite) awaitJobs(want map[string]jobState) {
	s.T.Helper()
	s.Eventually(func() error {
		if got := s.jobs(); !maps.Equal(got, want) {
			return fmt.Errorf("the jobs are %v, want %v", got, want)
		}
		return nil
	})
}

// asUser runs a command as User:copy.
func (s securedSite) asUser(status int, pattern, line string) {
	s.T.Helper()
	siteAt(s.T, s.secure).Expect(status, pattern, line+" --command-config "+s.properties)
}

// TestCopiedJobsKeepTheirAuthors copies a running and a stopped job of each kind in each way.
func TestCopiedJobsKeepTheirAuthors(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		store := site.NewStore(t)
		old := startSecured(t, store.Settings()...)
		old.Sluice("acl create --principal copy --operation all --topic * --group *")
		for _, name := range []string{"running", "stopped"} {
			old.Sluice("topic create " + name + " -p 1")
			old.asUser(0, "", "topic create view-"+name+" -c view.source="+name+" -c view.filter=offset>=0")
			old.asUser(0, "", "queue create queue-"+name+" -p 1")
			old.asUser(0, "", "config set group queue-"+name+" share.filter=offset>=0")
		}
		old.Sluice("acl create --principal copy --operation all --deny --topic stopped --topic queue-stopped --topic dlq.queue-stopped")
		want := old.jobs()
		for _, job := range []string{"view view-", "acked_retention queue-", "dead_letters queue-", "share_filter queue-"} {
			if want[job+"running"] != (jobState{"User:copy", false}) || want[job+"stopped"] != (jobState{"User:copy", true}) {
				t.Fatalf("the source has the jobs %v", want)
			}
		}

		t.Log("export and apply")
		copyJobsByExport(t, old, want)
		t.Log("without an authorizer")
		copyJobsWithoutAuthorizer(t, old, want)
		t.Log("mirror")
		copyJobsByMirror(t, old, want)
		t.Log("restore")
		copyJobsByRestore(t, old, want, store)
	})
}

func copyJobsByExport(t *testing.T, old securedSite, want map[string]jobState) {
	old.asUser(5, "needs Describe on the cluster", "export --only views")
	s, file, applied := startSecured(t), old.Sluice("export"), maps.Clone(want)
	defer s.Brokers[0].Kill()
	s.Sluice("apply -f -", file)
	delete(applied, "view view-stopped")
	s.awaitJobs(applied)
	if r := s.Try("apply -f -", file); !strings.Contains(r.Stderr, "view view-stopped is left out") || !strings.Contains(r.Stdout+r.Stderr, "no changes") {
		t.Errorf("applying the file again: %+v", r)
	}
	s.Sluice("acl create --principal copy --operation describe --cluster")
	forged := "views: [{name: mine, source: running, filter: offset >= 0}]\nauthors: [{kind: view, name: mine, principal: ANONYMOUS}]"
	if r := siteAt(t, s.secure).Try("apply -f - --command-config "+s.properties, forged); r.Status != 5 || !strings.Contains(r.Stderr, "needs Alter") {
		t.Errorf("naming another author without Alter on the cluster: %+v", r)
	}
}

// No later step can set an author here, so the requests that create the jobs must name them.
func copyJobsWithoutAuthorizer(t *testing.T, old securedSite, want map[string]jobState) {
	copied := maps.Clone(want)
	delete(copied, "view view-stopped")
	for job := range copied {
		copied[job] = jobState{"User:copy", true}
	}
	applied, mirrored := site.Start(t, 1), site.Start(t, 1)
	mirrored.Sluice("mirror create m --from " + old.Servers())
	applied.Sluice("apply -f -", old.Sluice("export --only topics,queues,views"))
	mirrored.Await("not copied, because the source has stopped this view", "mirror status m")
	reapplied, remirrored := site.Start(t, 1), site.Start(t, 1)
	reapplied.Sluice("apply -f -", applied.Sluice("export --only topics,queues,views"))
	remirrored.Sluice("mirror create m --from " + applied.Servers())
	for _, s := range []*site.Site{mirrored, remirrored} {
		s.Await("view-running", "topic list")
		for _, name := range []string{"running", "stopped"} {
			s.Await("offset ?>= ?0", "config get group queue-"+name)
		}
		s.Sluice("mirror pause m")
	}
	for _, s := range []*site.Site{applied, mirrored, reapplied, remirrored} {
		s.Stop()
		s.Brokers[0].Override("authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer")
		s.Brokers[0].Override("super.users=User:ANONYMOUS")
		s.Start()
		securedSite{side: siteAt(t, s.Servers())}.awaitJobs(copied)
		s.Brokers[0].Kill()
	}
}

// copyJobsByMirror changes jobs on the source, and updates want.
func copyJobsByMirror(t *testing.T, old securedSite, want map[string]jobState) {
	s := startSecured(t)
	defer s.Brokers[0].Kill()
	s.Sluice("mirror create m --acls --from " + old.Servers())
	s.awaitJobs(want)
	s.Await("on the source, view view-stopped of topic stopped is stopped", "mirror status m")
	old.Sluice("acl create --principal copy --operation read --deny --topic running")
	want["view view-running"] = jobState{"User:copy", true}
	s.awaitJobs(want)
	old.Expect(5, "could then read topic view-running", "acl take-over --topic view-running")
	old.Sluice("acl create --principal copy --operation read --deny --topic view-running")
	old.Sluice("acl take-over --topic view-running --group queue-stopped")
	for _, job := range []string{"view view-running", "dead_letters queue-stopped", "share_filter queue-stopped"} {
		want[job] = jobState{"User:ANONYMOUS", false}
	}
	s.awaitJobs(want)
}

func copyJobsByRestore(t *testing.T, old securedSite, want map[string]jobState, store *site.Store) {
	old.Sluice("acl create --principal copy --operation all --cluster")
	old.asUser(0, "", "config set broker sluice.schema.registry.follow.topic=queue-running")
	old.Sluice("acl delete --principal copy --cluster --yes")
	want["schema_following queue-running"] = jobState{"User:copy", true}
	old.AwaitBackup(func(restore.Partition) error { return nil })
	old.Stop()
	s := startSecured(t, store.Settings()...)
	s.Sluice("cluster restore --yes")
	s.awaitJobs(want)
}

// TestMirrorLeavesOutStoppedView has a standby whose own ACLs would let the view's author read its source.
func TestMirrorLeavesOutStoppedView(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		old, s := startSecured(t), startSecured(t)
		for _, side := range []securedSite{old, s} {
			side.Sluice("acl create --principal copy --operation all --topic *")
		}
		old.Sluice("topic create pay -p 1")
		old.asUser(0, "", "topic create mine -c view.source=pay -c view.filter=offset>=0")
		old.Sluice("acl delete --principal copy --topic * --yes")
		s.Sluice("mirror create m --from " + old.Servers())
		s.Await("not copied, because the source has stopped this view", "mirror status m")
		s.awaitJobs(nil)
	})
}
