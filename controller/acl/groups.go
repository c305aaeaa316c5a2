package acl

import (
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"
	"unicode/utf8"
)

// GroupPrefix starts a principal that stands for the members of a group of users.
const GroupPrefix = "Group:"

// The limits of one principal's groups.
const (
	maxGroups     = 256
	maxGroupBytes = 16 << 10
)

// Groups is the set of groups that a user belongs to. It is immutable and comparable, and the zero value is empty. Its
// JSON form is an array of names.
type Groups struct {
	names string // sorted and separated by NUL
}

// NewGroups returns the set of the non-empty names. It fails for more than 256 names or 16 KiB, and for a name that
// contains NUL or is not UTF-8.
func NewGroups(names ...string) (Groups, error) {
	names = slices.DeleteFunc(slices.Compact(slices.Sorted(slices.Values(names))), func(name string) bool { return name == "" })
	switch text := strings.Join(names, ""); {
	case len(names) > maxGroups || len(text) > maxGroupBytes:
		return Groups{}, fmt.Errorf("%d groups of %d bytes exceed the limit of %d groups and %d bytes", len(names), len(text), maxGroups, maxGroupBytes)
	case strings.Contains(text, "\x00") || !utf8.ValidString(strings.Join(names, " ")):
		return Groups{}, errors.New("a group's name contains NUL or is not UTF-8")
	}
	return Groups{strings.Join(names, "\x00")}, nil
}

// IsZero reports whether the set is empty.
func (g Groups) IsZero() bool { return g.names == "" }

// Size returns the number of bytes that the names take.
func (g Groups) Size() int { return len(g.names) }

// Names returns the sorted names, without GroupPrefix.
func (g Groups) Names() (names []string) {
	g.each(func(name string) { names = append(names, name) })
	return names
}

// Has reports whether the set contains a name.
func (g Groups) Has(name string) (found bool) {
	g.each(func(other string) { found = found || other == name })
	return found
}

func (g Groups) each(visit func(name string)) {
	for rest := g.names; rest != ""; {
		end := strings.IndexByte(rest, 0)
		if end < 0 {
			visit(rest)
			return
		}
		visit(rest[:end])
		rest = rest[end+1:]
	}
}

// MarshalJSON returns the array of names.
func (g Groups) MarshalJSON() ([]byte, error) { return json.Marshal(append([]string{}, g.Names()...)) }

// UnmarshalJSON reads an array of names.
func (g *Groups) UnmarshalJSON(text []byte) (err error) {
	var names []string
	if err = json.Unmarshal(text, &names); err == nil {
		*g, err = NewGroups(names...)
	}
	return err
}
