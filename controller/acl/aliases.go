package acl

import (
	"slices"
	"strings"
)

// Aliases are the names of one account in a directory that accepts several spellings, as Active Directory does. A block or
// a Deny applies if it names one of them in any case. An Allow never does. The zero value is empty.
type Aliases string

// aliasSeparator cannot occur in a name that a Kerberos login produces.
const aliasSeparator = "\n"

// NewAliases returns the aliases for principals of the form User:name.
func NewAliases(principals ...string) Aliases {
	folded := make([]string, len(principals))
	for i, principal := range principals {
		folded[i] = foldCase(principal)
	}
	slices.Sort(folded)
	return Aliases(strings.Join(slices.Compact(folded), aliasSeparator))
}

// Has reports whether a principal is one of the aliases in any case.
func (a Aliases) Has(principal string) (found bool) {
	a.each(func(alias string) { found = found || alias == foldCase(principal) })
	return found
}

func (a Aliases) each(visit func(alias string)) {
	for rest := string(a); rest != ""; {
		var alias string
		alias, rest, _ = strings.Cut(rest, aliasSeparator)
		visit(alias)
	}
}

// foldCase maps the letters that differ only in case to one. Stored aliases depend on it.
func foldCase(name string) string { return strings.ToLower(strings.ToUpper(name)) }
