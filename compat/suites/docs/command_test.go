package docs

import (
	"testing"

	"github.com/sluicelog/sluice/compat/rigs/cluster"
)

// TestDocsCommand runs the binary without a broker, and outside the repository.
func TestDocsCommand(t *testing.T) {
	block{script: "sluice() { '" + cluster.Binary(t) + `' "$@"; }
sluice docs
sluice docs recover
sluice docs --search add broker
sluice docs --search how do I change the retention
sluice docs --search does xyzzy work 2>&1
sluice docs topics#retention | sed -n '1s/^/first: /p'
sluice docs topics#gone 2>&1
sluice docs changelog
sluice docs bakup || echo "status $?"
sluice docs --search xyzzy || echo "status $?"
sluice docs --search || echo "status $?"
sluice docs recover -o json 2>&1 || echo "status $?"`, expect: []string{
		"start/tutorial", "contributing/testing", "# Recover from lost disks", "](reference/recovery",
		"operate/maintain", "Add, decommission or replace a broker", "EXCERPT", "keeps its records", `has the word "xyzzy"`,
		"first: ## Retention", `has no section "gone"`, "# Topics", "### Upgrading to 0.4", `did you mean "backup"?`, "status 3", "status 3", "status 2",
		"-o applies only to the list", "status 2",
	}}.run(t, t.TempDir(), "")
}
