package main

import (
	"slices"
	"strings"
)

const holdsBack = "TestRulesHoldBack"

// conditionMutants each delete one condition from the table of package leadership.
var conditionMutants = slices.Concat(
	withoutEach("offline", "f.Offline", holdsBack),
	withoutEach("election", "f.Request == Election", holdsBack),
	withoutEach("failed_link", "f.Request == FailedLink", holdsBack),
	withoutEach("starved", "f.Starved", holdsBack),
	withoutEach("the exception to starved", "!f.othersCanElect(0)", holdsBack),
	withoutEach("write_blocked", "f.Blocked && !f.DiskRetryPending", holdsBack),
	withoutEach("shutdown", "f.Stopping", holdsBack),
	withoutEach("refuses_clients", "f.Refusing", holdsBack),
	withoutEach("disk_full", "f.Full && !f.DiskRetryPending", holdsBack),
	withoutEach("the exception to disk_full", "!f.Ready && f.Starving && f.othersCanElect(1)",
		"TestFullLeaderTransfersUnlessItWillResign"),
	withoutEach("disk_slow", "f.Slow && f.Trails && !f.DiskRetryPending", holdsBack),
	withoutEach("reassignment", "f.Ready && f.Leaving", holdsBack),
	withoutEach("preferred", "f.Ready && f.Placed && f.Settled", holdsBack),
	[]mutant{
		inRules("preferred does not need f.ahead() > 0", " && f.ahead() > 0", "", "TestPreferredLeaderNeedsNoReplicas"),
		inRules("starved has no exception", "!f.othersCanElect(0)", "false", holdsBack),
		inRules("disk_full has no exception", "f.othersCanElect(1)", "false", holdsBack),
	},
)

// withoutEach returns one bug for each condition of a conjunction.
func withoutEach(rule, conjunction, test string) []mutant {
	var bugs []mutant
	for condition := range strings.SplitSeq(conjunction, " && ") {
		rest := strings.Replace(conjunction, condition, "true", 1)
		bugs = append(bugs, inRules(rule+" does not need "+condition, conjunction, rest, test))
	}
	return bugs
}

func inRules(name, old, replacement, test string) mutant {
	return mutant{name: "leadership: " + name, file: leadershipPackage + "/rules.go", old: old, new: replacement,
		by: direct(leadershipPackage, test)}
}
