package operations

import (
	"errors"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/sluicelog/sluice/compat/rigs/bubble"
	"github.com/sluicelog/sluice/compat/rigs/cluster"
	"github.com/sluicelog/sluice/compat/rigs/site"
)

const protection = "sluice.deletion.protection"

// TestProtectedTopic tries each way to delete a topic or its records.
//
// Dynamic settings: sluice.deletion.protection.
func TestProtectedTopic(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		s := emptySite(t, 3)
		s.Sluice("topic create orders -p 1 -r 3 -c " + protection + "=true")
		s.Sluice("topic create scratch -p 1 -r 3")
		s.Produce("orders", 0, 10)

		manifest := filepath.Join(t.TempDir(), "cluster.yaml")
		s.Must(os.WriteFile(manifest, []byte("topics: [{name: orders, config: {retention.ms: 1}}]"), 0o600))
		for _, line := range []string{
			"topic delete orders --dry-run",
			"topic delete orders scratch --yes",
			"topic trim orders --to end --yes",
			"topic alter orders -c retention.ms=1 --yes",
			"topic alter orders -c cleanup.policy=compact --yes",
			"topic alter orders -c retention.ms=1 -c " + protection + "=false --yes",
			"config set broker log.retention.ms=1 --yes",
			"config set broker 2 log.retention.bytes=1 --yes",
			"apply --yes -f " + manifest,
		} {
			s.Expect(5, protection, line)
		}
		s.Await(`^orders\n$`, "topic list -o name")

		for _, request := range [][3]string{
			{http.MethodDelete, "/api/v1/topics/orders"},
			{http.MethodPost, "/api/v1/topics/orders/trim", `{"to":"end"}`},
			{http.MethodGet, "/topics/orders/delete"},
		} {
			status, text, err := site.Request(request[0], s.Brokers[0].HTTP()+request[1], request[2])
			if err != nil || status != http.StatusForbidden || !strings.Contains(text, protection) {
				t.Errorf("%v: status %d, %v: %.300s", request, status, err, text)
			}
		}

		for _, b := range s.Brokers {
			b.Kill()
		}
		s.Start()
		s.Healthy()

		admin := kadm.NewClient(s.Connect())
		deleted, _ := admin.DeleteTopic(t.Context(), "orders")
		if !errors.Is(deleted.Err, kerr.PolicyViolation) || !strings.Contains(deleted.ErrMessage, protection) {
			t.Errorf("DeleteTopics: %+v", deleted)
		}
		s.Holds("orders", 0, 10)
		s.Await(`(?s)DeleteTopics.*`+protection+"=false", "cluster clients")

		var start kadm.Offsets
		start.AddOffset("orders", 0, 4, -1)
		trimmed, err := admin.DeleteRecords(t.Context(), start)
		s.Must(errors.Join(err, trimmed.Error()))
		s.Holds("orders", 4, 10)

		s.Sluice("topic create plain -p 1")
		s.Sluice("topic alter plain --unset " + protection)
		s.Expect(5, "add "+protection+"=true", "topic alter orders --yes --unset "+protection)

		s.Sluice("topic alter orders -c " + protection + "=false")
		s.Await("deleted topic orders", "topic delete orders --yes")
		s.Poll("the audit event", func() bool {
			return s.logLines(`"event":"change".*"Topic:orders","detail":"SET `+protection+`=..false..","count"`) == 1
		})
	})
}

// The default protects a queue and its dead letters. A deletion that would stop halfway does not begin.
func TestProtectedQueue(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		s := emptySite(t, 3, protection+"=true", "offsets.topic.num.partitions=1", "share.coordinator.state.topic.num.partitions=1")
		s.Sluice("queue create jobs")
		s.Sluice("config set group jobs share.filter=key='eu'")
		s.Await("'eu'", "config get group jobs share.filter")
		s.Sluice("produce jobs -k eu", "first")
		s.keepsJobs()
		s.Expect(5, "topic jobs.*"+protection, "queue delete jobs --force --yes")

		s.Sluice("topic alter jobs -c " + protection + "=false")
		s.Eventually(func() error {
			_, err := s.Match(5, "topic dlq.jobs.*"+protection, "queue delete jobs --force --yes")
			return err
		})
		s.Sluice("produce jobs -k eu", "second")
		s.Expect(0, "first", "consume jobs --share -g jobs -n 2")

		s.Sluice("topic alter dlq.jobs -c " + protection + "=false")
		s.Await("deleted", "queue delete jobs --force --yes")

		s.applyUnderProtection()
		s.protectOneQueue()
	})
}

// keepsJobs tries the group settings that would delete the stored jobs of the protected queue.
func (s *rig) keepsJobs() {
	const refusal = "topic jobs is protected and holds records"
	s.Expect(5, refusal, "config set group jobs share.filter=key='EU' --yes")
	s.Expect(5, refusal, "config set group jobs errors.deadletterqueue.copy.record.enable=false --dry-run")
	s.Sluice("config set group jobs share.auto.offset.reset=latest --dry-run")

	r := s.Try("apply --yes -f -", `queues: [{name: jobs, group_config: {share.filter: "key = 'EU'"}}]`)
	if r.Status != 5 || !strings.Contains(r.Stderr, refusal) {
		s.T.Errorf("apply: %+v", r)
	}

	status, text, err := site.Request(http.MethodPatch, s.Brokers[0].HTTP()+"/api/v1/groups/jobs/config", `{"share.filter":"key = 'EU'"}`)
	if err != nil || status != http.StatusForbidden || !strings.Contains(text, refusal) {
		s.T.Errorf("the HTTP API: status %d, %v: %.300s", status, err, text)
	}
	s.Await("'eu'", "config get group jobs share.filter")
}

// applyUnderProtection declares queues whose settings a protected topic would reject after the creation.
func (s *rig) applyUnderProtection() {
	const file = `queues:
- name: mail
  dead_letter_config: {retention.ms: 2592000000}
  group_config: {share.filter: "key = 'eu'", share.order: key}
- name: limited
  config: {retention.policy: limits, retention.acked.groups: ""}
`
	applies := func(file string) {
		s.T.Helper()
		s.Must(s.Try("apply --yes -f -", file).Err())
		s.Eventually(func() error {
			r := s.Try("apply --dry-run -f -", file)
			if r.Status != 0 || r.Stdout != "" {
				return fmt.Errorf("the cluster differs from the file: %+v", r)
			}
			return nil
		})
	}

	applies(file)
	s.Expect(0, "2592000000", "config get topic dlq.mail retention.ms")

	s.Sluice("topic alter dlq.mail -c " + protection + "=false")
	s.Await("deleted", "topic delete dlq.mail --yes")
	applies(file)
}

// protectOneQueue ends the default, and protects a queue through its topic alone.
func (s *rig) protectOneQueue() {
	s.Sluice("config set broker " + protection + "=false")
	s.Sluice("queue create own -c " + protection + "=true")
	s.Sluice("topic alter dlq.own -c retention.ms=2592000000")
	s.keepsDeadLetters()

	s.Sluice("topic alter dlq.own -c " + protection + "=false")
	s.Await("dlq.own", "topic delete dlq.own --dry-run")
	s.Sluice("topic alter dlq.own --unset " + protection)

	s.Sluice("topic alter own -c " + protection + "=false")
	s.Await("deleted", "queue delete own --yes")
}

// keepsDeadLetters requires each preview to agree with the controller, which does not delete the dead letters of the queue own.
func (s *rig) keepsDeadLetters() {
	const refusal = "letter topic dlq.own cannot be deleted" // The console capitalizes the first word.
	deleted, _ := kadm.NewClient(s.Connect()).DeleteTopic(s.T.Context(), "dlq.own")
	if !errors.Is(deleted.Err, kerr.PolicyViolation) || !strings.Contains(deleted.ErrMessage, refusal) {
		s.T.Fatalf("DeleteTopics: %+v", deleted)
	}

	s.Await("dead letters of the protected queue own", "topic describe dlq.own")
	s.Eventually(func() error { // Brokers apply a setting at different times.
		_, err := s.Match(5, refusal, "topic delete dlq.own --dry-run")
		return err
	})
	for method, path := range map[string]string{http.MethodDelete: "/api/v1/topics/dlq.own?dry_run=true", http.MethodGet: "/topics/dlq.own/delete"} {
		s.Eventually(func() error {
			status, text, err := site.Request(method, s.Brokers[0].HTTP()+path, "")
			if err == nil && (status != http.StatusForbidden || !strings.Contains(text, refusal)) {
				return fmt.Errorf("%s %s: status %d: %.300s", method, path, status, text)
			}
			return err
		})
	}
}

// The controller enforces the protection that the broker describes, although its own file lacks the default.
func TestProtectionInTheBrokersFileOnly(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		controllers, brokers := cluster.NewSeparate(t, 1, 1, cluster.Options{ReadyWithin: site.Patience})
		brokers[0].Override(protection + "=true")
		cluster.StartAll(t, append(controllers, brokers...))
		s := site.Of(t, brokers...)
		s.Sluice("topic create orders -p 1")
		s.Produce("orders", 0, 10)

		deleted, _ := kadm.NewClient(s.Connect()).DeleteTopic(t.Context(), "orders")
		if !errors.Is(deleted.Err, kerr.PolicyViolation) {
			t.Errorf("DeleteTopics: %+v", deleted)
		}
		s.Expect(5, protection, "topic alter orders -c retention.ms=7 --yes")
		s.Holds("orders", 0, 10)

		cleared := s.Problem("defaults_differ")
		controllers[0].Override(protection + "=true")
		controllers[0].Restart()
		cleared()
	})
}
