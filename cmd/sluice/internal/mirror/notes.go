package mirror

import (
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"sync"

	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/kafkaproto/mirrors"
)

// maxNotes limits the notes that a broker keeps about a mirror's topics, and about its groups.
const maxNotes = 1000

// notes collects the findings of one step.
type notes []mirrors.Note

// fail adds a blocking note unless err is nil.
func (n *notes) fail(topic, group string, err error) {
	if err != nil {
		*n = append(*n, mirrors.Note{Topic: topic, Group: group, Text: textOf(err), Blocking: true})
	}
}

func (n *notes) warnf(topic, group, format string, args ...any) {
	*n = append(*n, mirrors.Note{Topic: topic, Group: group, Text: fmt.Sprintf(format, args...)})
}

// blocker returns the first blocking note as an error.
func (n *notes) blocker() error {
	if i := slices.IndexFunc(*n, func(note mirrors.Note) bool { return note.Blocking }); i >= 0 {
		return rejectf("%s", (*n)[i])
	}
	return nil
}

// textOf returns the message of an error, shortened because a source can choose it.
func textOf(err error) string {
	text := err.Error()
	if fault, ok := errors.AsType[*kafkaproto.Fault](err); ok {
		text = fault.Text
	}
	return fmt.Sprintf("%.500s", text)
}

// noteBoard holds the notes of the last run of a periodic step.
type noteBoard struct {
	mu    sync.Mutex
	notes notes
}

// replace stores the notes and logs the first one that is new and blocking.
func (b *noteBoard) replace(found notes, log *slog.Logger) {
	if more := len(found) - maxNotes; more > 0 {
		found = slices.Clone(found[:maxNotes])
		found.warnf("", "", "%d more notes are not shown", more)
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	for _, n := range found {
		if n.Blocking && !slices.Contains(b.notes, n) {
			log.Warn("failed to copy from the source; the mirror retries, see sluice mirror status", "error", n.String())
			break
		}
	}
	b.notes = found
}

func (b *noteBoard) get() notes {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.notes
}
