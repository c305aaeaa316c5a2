package tidy

import (
	"regexp"
	"strings"
	"testing"
)

// reportedOtherwise lists the files and folders whose retries reach an operator without a jobs.Tracker, and how.
var reportedOtherwise = map[string]string{
	"cmd/sluice/broker/assembly/reopen.go":                  "replica_unusable",
	"cmd/sluice/broker/access/authn/keyset.go":              "signing_keys_stale",
	"cmd/sluice/broker/features/mirror/":                    "mirror_stalled and mirror_incomplete",
	"cmd/sluice/broker/features/objects/backup/restorer.go": "restore_running",
	"cmd/sluice/broker/features/objects/ownership/":         "remote_unusable and remote_purge_failing",
	"cmd/sluice/broker/features/objects/tiering/":           "remote_upload_failing and remote_bad_object",
	"cmd/sluice/broker/features/registry/changelog/":        "schema_registry",
	"cmd/sluice/node/declared.go":                           "not_applied",
	"controller/quorum/failure.go":                          "settings_stale",
	"kafkaproto/server/accept.go":                           "broker_unreachable",
	"replica/engine/replicated.go":                          "under_replicated",
	"replica/group/flush.go":                                "commit_stalled",
	"replica/transport/":                                    "broker_fenced",

	"cmd/sluice/node/first_users.go":      "the node is not ready",
	"controller/quorum/enroll.go":         "the node is not ready",
	"controller/quorum/founding_stall.go": "the node is not ready",
	"controller/quorum/level.go":          "sluice cluster upgrade names the node",

	"cmd/sluice/broker/assembly/deletions.go": "the store's job replica_deletion",
	"log/store/aside.go":                      "the store's job replica_deletion",
}

// TestRetriedJobsReachHealth finds the background jobs by the warning that they log before a retry.
func TestRetriedJobsReachHealth(t *testing.T) {
	retries := regexp.MustCompile(`\.(Warn|Error)\("[^"]*(retrying|retries|a retry succeeds)`)
	reports := regexp.MustCompile(`jobs\.Job\{|\.report\("`)
	for _, s := range sources(t) {
		ofBroker := !s.test && layer(s.folder) < layer("compat") && !within(s.folder, "cli")
		if !ofBroker || !retries.Match(s.text) {
			continue
		}

		reported := reports.Match(s.text)
		for prefix := range reportedOtherwise {
			reported = reported || strings.HasPrefix(s.name, prefix)
		}
		if !reported {
			t.Errorf("%s retries a job: report its attempts to the jobs.Tracker, or say here how health shows its failure", s.name)
		}
	}
}
