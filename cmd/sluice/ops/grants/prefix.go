package grants

import (
	"cmp"
	"regexp"
	"slices"
	"strings"

	"github.com/sluicelog/sluice/cmd/sluice/calls/uses"
	"github.com/sluicelog/sluice/controller/acl"
)

var (
	// taskNumber ends the transactional ids of Streams and of Connect's source tasks. They start with the group's name.
	taskNumber = regexp.MustCompile(`-\d+(?:_\d+)?$`)
	// streamsTopic ends the internal topics of Streams. They start with the application id, which is the group's name.
	streamsTopic = regexp.MustCompile(`-(?:changelog|repartition|subscription-(?:registration|response)-topic)$`)
	meaningful   = regexp.MustCompile(`[\pL\pN]`)
)

// names indexes the resources of the history.
type names struct {
	groups map[membership]bool
	// rows has the rows of each type, sorted by name.
	rows map[acl.ResourceType][]*uses.Row
}

type membership struct{ principal, group string }

func indexNames(rows []uses.Row) names {
	n := names{groups: make(map[membership]bool), rows: make(map[acl.ResourceType][]*uses.Row)}
	for i := range rows {
		row := &rows[i]
		n.rows[row.Resource.Type] = append(n.rows[row.Resource.Type], row)
		if row.JoinsGroup() {
			n.groups[membership{row.Principal.String(), row.Resource.Name}] = true
		}
	}

	for _, ofType := range n.rows {
		slices.SortStableFunc(ofType, func(a, b *uses.Row) int { return strings.Compare(a.Resource.Name, b.Resource.Name) })
	}
	return n
}

// stem returns the part of a generated name that the client's next names will share, or "".
func (n names) stem(row *uses.Row) string {
	name, kind := row.Resource.Name, row.Resource.Type
	stem, _ := uses.Stem(row.Resource)
	_, isRandom := uses.RandomStem(name)
	switch {
	case row.Unnamed:
		stem = name
	case kind == acl.TypeGroup && stem == "" && strings.HasPrefix(name, "connect-") && strings.HasPrefix(row.ClientID, "connector-consumer-"):
		stem = "connect-"
	case kind == acl.TypeTransactionalID && !isRandom && taskNumber.MatchString(name), kind == acl.TypeTopic && streamsTopic.MatchString(name):
		stem = cmp.Or(n.ownGroupPrefix(row), stem)
	}
	if !meaningful.MatchString(stem) {
		return ""
	}
	return stem
}

// ownGroupPrefix returns the longest start of a name that is one of the user's groups and a hyphen, or "".
func (n names) ownGroupPrefix(row *uses.Row) string {
	name := row.Resource.Name
	for end := strings.LastIndexByte(name, '-'); end > 0; end = strings.LastIndexByte(name[:end], '-') {
		if n.groups[membership{row.Principal.String(), name[:end]}] {
			return name[:end+1]
		}
	}
	return ""
}

// under returns the rows whose names have a prefix.
func (n names) under(kind acl.ResourceType, prefix string) []*uses.Row {
	rows := n.rows[kind]
	from, _ := slices.BinarySearchFunc(rows, prefix, func(row *uses.Row, prefix string) int { return strings.Compare(row.Resource.Name, prefix) })
	to := from
	for to < len(rows) && strings.HasPrefix(rows[to].Resource.Name, prefix) {
		to++
	}
	return rows[from:to]
}

// denialUnder returns the first selected attempt under a prefix that its user was denied, or nil.
func (n names) denialUnder(b acl.Binding, selected func(*uses.Row) bool) *uses.Row {
	for _, row := range n.under(b.Type, b.Name) {
		if row.Denied && row.Principal.String() == b.Principal && selected(row) {
			return row
		}
	}
	return nil
}

func looksGenerated(r acl.Resource) bool {
	_, generated := uses.Stem(r)
	return generated
}
