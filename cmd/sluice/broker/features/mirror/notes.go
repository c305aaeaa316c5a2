package mirror

import (
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"sync"

	"github.com/sluicelog/sluice/controller/acl"
	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/kafkaproto/mirrors"
)

// maxNotes limits the notes that a broker keeps about a mirror's topics, and about its groups.
const maxNotes = 1000

// maxReportBytes limits the stored report of a promotion, which then covers about 15,000 partitions.
const maxReportBytes = 2 << 20

// repeats marks a note about a group that receives records again. It is no gap.
const repeats kind = "repeats"

// missedBlock marks a note about a user who is blocked on the source, but not here. A gap of kind gapACLs accompanies it.
const missedBlock kind = "missed-block"

// notes collects the findings of one step. The text of a finding that has a kind begins with "KIND: ", so that the
// kind reaches other brokers at every feature level.
type notes []mirrors.Note

// fail adds a blocking note unless err is nil.
func (n *notes) fail(k kind, topic, group string, err error) {
	if err != nil {
		*n = append(*n, mirrors.Note{Topic: topic, Group: group, Text: string(k) + ": " + textOf(err), Blocking: true})
	}
}

func (n *notes) warnf(topic, group, format string, args ...any) {
	*n = append(*n, mirrors.Note{Topic: topic, Group: group, Text: fmt.Sprintf(format, args...)})
}

func (n *notes) repeatf(topic, group, format string, args ...any) {
	n.warnf(topic, group, "%s: %s", repeats, fmt.Sprintf(format, args...))
}

// missesBlock notes that a block of the source is not copied. One such note suffices.
func (n *notes) missesBlock(b acl.Binding, cause error) {
	if !n.has(missedBlock) {
		reason, _, _ := strings.Cut(textOf(cause), "; ")
		n.warnf("", "", "%s: %.200q is blocked on the source, but not here (%s)", missedBlock, b.Principal, reason)
	}
}

// has reports whether there is a finding of a kind.
func (n *notes) has(k kind) bool {
	return slices.ContainsFunc(*n, func(note mirrors.Note) bool {
		other, _ := classify(note)
		return other == k
	})
}

// classify splits the text of a note. A blocking note without a known kind comes from another release.
func classify(n mirrors.Note) (k kind, text string) {
	prefix, text, _ := strings.Cut(n.Text, ": ")
	switch _, known := kinds[kind(prefix)]; {
	case known && n.Blocking, (kind(prefix) == repeats || kind(prefix) == missedBlock) && !n.Blocking:
		return kind(prefix), text
	case !n.Blocking:
		return "", n.Text
	case n.Group != "":
		return gapPositions, n.Text
	case n.Topic != "":
		return gapTopics, n.Text
	}
	return gapSource, n.Text
}

// isFailure reports whether a note is about something that fails to copy.
func isFailure(n mirrors.Note) bool {
	k, _ := classify(n)
	return n.Blocking && !kinds[k].routine
}

// textOf returns the message of an error, shortened because a source can choose it.
func textOf(err error) string {
	text := err.Error()
	if fault, ok := errors.AsType[*kafkaproto.Fault](err); ok {
		text = fault.Text
	}
	return fmt.Sprintf("%.500s", text)
}

// reportOf returns what the metadata keeps of a promotion. Its strings are UTF-8, although a source can choose them.
func reportOf(found notes, gaps []mirrors.Gap) (kept notes) {
	all := slices.DeleteFunc(slices.Clone(found), func(n mirrors.Note) bool { return n.Blocking }) // each is also a gap
	for _, g := range gaps {
		all.warnf(g.Topic, g.Group, "%s: %s (gap %s)", map[bool]string{true: "accepted", false: "forced"}[g.Accepted], g.Text, g.Name)
	}
	left := maxReportBytes
	for i, n := range all {
		n = mirrors.Note{Topic: strings.ToValidUTF8(n.Topic, "?"), Group: strings.ToValidUTF8(n.Group, "?"), Text: strings.ToValidUTF8(n.Text, "?")}
		encoded, _ := json.Marshal(n) // no field can fail
		if left -= len(encoded); left < 0 {
			kept.warnf("", "", "%d more notes were only in the response to the promotion", len(all)-i)
			break
		}
		kept = append(kept, n)
	}
	return kept
}

// noteBoard holds the notes of the last run of a periodic step.
type noteBoard struct {
	mu    sync.Mutex
	notes notes
}

// replace stores the notes and logs the first new failure.
func (b *noteBoard) replace(found notes, log *slog.Logger) {
	if more := len(found) - maxNotes; more > 0 {
		blocking := slices.DeleteFunc(slices.Clone(found), func(n mirrors.Note) bool { return !n.Blocking })
		others := slices.DeleteFunc(slices.Clone(found), func(n mirrors.Note) bool { return n.Blocking })
		found = slices.Clone(append(blocking, others...)[:maxNotes])
		found.warnf("", "", "%d more notes are not shown", more)
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	for _, n := range found {
		if isFailure(n) && !slices.Contains(b.notes, n) {
			log.Warn("failed to copy from the source; the mirror retries, see sluice mirror status", "error", n.String())
			break
		}
	}
	b.notes = found
}

func (b *noteBoard) get() notes {
	b.mu.Lock()
	defer b.mu.Unlock()
	return slices.Clone(b.notes)
}
