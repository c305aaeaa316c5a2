package backup

import (
	"fmt"
	"slices"
	"strings"
)

// maxSubjects is how many subjects a note names. The metadata stores the notes with every step.
const maxSubjects = 50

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

func (l noteList) lines() (all []string) {
	for _, n := range l {
		line := n.text + ": " + strings.Join(n.subjects[:min(len(n.subjects), maxSubjects)], ", ")
		if more := len(n.subjects) - maxSubjects; more > 0 {
			line += fmt.Sprintf(" and %d more", more)
		}
		all = append(all, line)
	}
	return all
}
