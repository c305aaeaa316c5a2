package backup

import (
	"fmt"
	"slices"
	"strings"
)

// maxSubjects is how many subjects a note names. The metadata stores the notes with every step.
const maxSubjects = 50

// maxWholeBytes bounds a note about one topic instead. It suffices for 10,000 partitions with names of 50 bytes.
const maxWholeBytes = 1 << 20

// notes collects what a restore loses or changes.
type notes struct{ lost, changed noteList }

func (n *notes) lose(text, subject string)   { n.lost.add(text, subject) }
func (n *notes) change(text, subject string) { n.changed.add(text, subject) }

// noteList has one entry for each text, in the order of their first use.
type noteList []note

type note struct {
	text     string
	subjects []string
}

func (l *noteList) add(text, subject string) {
	at := slices.IndexFunc(*l, func(n note) bool { return n.text == text })
	if at < 0 {
		at, *l = len(*l), append(*l, note{text: text})
	}
	(*l)[at].subjects = append((*l)[at].subjects, subject)
}

// addOnce ignores a subject that the note has.
func (l *noteList) addOnce(text, subject string) {
	if !slices.ContainsFunc(*l, func(n note) bool { return n.text == text && slices.Contains(n.subjects, subject) }) {
		l.add(text, subject)
	}
}

func (l noteList) lines() (all []string) {
	for _, n := range l {
		all = append(all, n.line(maxSubjects))
	}
	return all
}

// wholeLines is lines for the restore of one topic, whose operator needs every offset and ACL.
func (l noteList) wholeLines() (all []string) {
	for _, n := range l {
		shown := 0
		for size := 0; shown < len(n.subjects) && size < maxWholeBytes; shown++ {
			size += len(n.subjects[shown]) + len(", ")
		}
		all = append(all, n.line(shown))
	}
	return all
}

func (n note) line(shown int) string {
	line := n.text + ": " + strings.Join(n.subjects[:min(len(n.subjects), shown)], ", ")
	if more := len(n.subjects) - shown; more > 0 {
		line += fmt.Sprintf(" and %d more", more)
	}
	return line
}
