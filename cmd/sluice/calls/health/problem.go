package health

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/sluicelog/sluice/cmd/sluice/internal/wording"
	"github.com/sluicelog/sluice/controller/meta"
)

// Severity says whether a problem makes the cluster unhealthy.
type Severity string

const (
	// Error means that a client cannot do what it could do before, or will not after the next restart.
	Error Severity = "error"
	// Warning is a risk. It does not change the exit status of sluice cluster health.
	Warning Severity = "warning"
)

// Problem is something that needs an operator. It never affects readiness. kind_table.go declares the kinds.
//
// A client sees a problem if it may describe Group and at least one of Topics. A problem with neither needs Describe on
// the cluster. Text and Remedy must therefore name no other topic or group. They must not name the reporting broker
// either, unless it is the cause, because equal problems of several brokers are shown once.
type Problem struct {
	Kind     string   `json:"kind"`
	Severity Severity `json:"severity"` // if it is empty, Merge takes that of the kind
	Text     string   `json:"text"`
	Remedy   string   `json:"remedy"`
	Group    string   `json:"group,omitempty"`
	// Topics holds topics (orders) or partitions (orders/3). String appends them to Text.
	Topics []string `json:"topics,omitempty"`
}

// String returns the text and some of the topics. Names and errors can come from users, so it escapes control characters.
func (p Problem) String() string {
	if len(p.Topics) == 0 {
		return wording.Escape(p.Text)
	}
	return wording.Escape(p.Text + ": " + wording.SomeOf(p.Topics))
}

// Compare orders problems, errors first. It returns 0 if they differ in nothing but their topics.
func (p Problem) Compare(o Problem) int {
	return cmp.Or(cmp.Compare(p.Severity, o.Severity), cmp.Compare(p.Kind, o.Kind), cmp.Compare(p.Group, o.Group),
		cmp.Compare(p.Text, o.Text), cmp.Compare(p.Remedy, o.Remedy))
}

// Merge sorts problems, and joins those that differ in nothing but their topics.
func Merge(all []Problem) (merged []Problem) {
	all = slices.Clone(all)
	for i, p := range all {
		all[i].Severity = cmp.Or(p.Severity, KindOf(p.Kind).Severity)
	}
	slices.SortFunc(all, Problem.Compare)
	for _, p := range all {
		if last := len(merged) - 1; last >= 0 && merged[last].Compare(p) == 0 {
			merged[last].Topics = append(merged[last].Topics, p.Topics...)
		} else {
			p.Topics = slices.Clone(p.Topics)
			merged = append(merged, p)
		}
	}
	for i := range merged {
		slices.SortFunc(merged[i].Topics, compareNames)
		merged[i].Topics = slices.Compact(merged[i].Topics)
	}
	return merged
}

// compareNames puts orders/9 before orders/10, and internal topics last.
func compareNames(a, b string) int {
	if internal := meta.IsInternal(TopicOf(a)); internal != meta.IsInternal(TopicOf(b)) {
		if internal {
			return 1
		}
		return -1
	}
	return cmp.Or(cmp.Compare(TopicOf(a), TopicOf(b)), cmp.Compare(len(a), len(b)), cmp.Compare(a, b))
}

// TopicOf returns the topic of an element of Problem.Topics.
func TopicOf(name string) string {
	topic, _, _ := strings.Cut(name, "/")
	return topic
}

// maxPerKind is the number of problems of one kind that a list names.
const maxPerKind = 20

// Shorten replaces the problems of a kind after the first few with their number. The list must be sorted.
func Shorten(all []Problem) (short []Problem) {
	for len(all) > 0 {
		first, n := all[0], 1
		for n < len(all) && all[n].Kind == first.Kind && all[n].Severity == first.Severity {
			n++
		}
		if short = append(short, all[:min(n, maxPerKind)]...); n > maxPerKind {
			short = append(short, Problem{
				Kind: first.Kind, Severity: first.Severity, Text: fmt.Sprintf("there are %d more problems of kind %s", n-maxPerKind, first.Kind),
				Remedy: "fix the listed problems to see the others",
			})
		}
		all = all[n:]
	}
	return short
}

// RestoreRunning is the kind of a restore in progress. Every client may see it, because it explains missing topics.
const RestoreRunning = "restore_running"

// UnreadExpiring is the kind of the warning that retention will delete a group's unread records. The group's pages show it too.
const UnreadExpiring = "unread_expiring"

// CertificateExpiring is the kind of a warning whose text leaves it to the report to name the brokers.
const CertificateExpiring = "certificate_expiring"

// PeerRejected returns the problem of a node that runs, but fails authentication with the others.
func PeerRejected(node int32) Problem {
	return Problem{
		Kind: "peer_rejected", Severity: Error,
		Text:   fmt.Sprintf("node %d is running, but the other nodes reject its peer secret, SASL credentials or certificate", node),
		Remedy: fmt.Sprintf("give node %d the peer credentials of the other nodes, and then restart it", node),
	}
}

// For replaces the text and the remedy if the kind has fewer readers. The topics and the group remain,
// except as Kind.HidesNames says.
func (p Problem) For(readers Readers) Problem {
	if KindOf(p.Kind).Readers < readers {
		p.Text, p.Remedy = "there is a problem of kind "+p.Kind, "for its cause, run sluice cluster health as an administrator"
	}
	if readers == Public && KindOf(p.Kind).HidesNames {
		p.Topics = nil
		p.Group = ""
	}
	return p
}

// FreeSpace is the remedy for a full disk. It takes the name of a node.
const FreeSpace = "free disk space on %s: enlarge the disk, or delete records that are no longer needed (a retention limit on a queue " +
	"also deletes unfinished jobs)"
