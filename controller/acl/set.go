package acl

import (
	"net/netip"
	"slices"
)

// Set is an immutable set of bindings. The zero value is empty.
type Set struct {
	byType [TypeUser + 1]*radix[patterns]
	blocks *radix[*Binding] // by principal
	count  int

	// For Aliases, the Denies and the blocks are also kept by their principals' foldCase.
	foldedDenies [TypeUser + 1]*radix[patterns]
	foldedBlocks *byPrincipal
}

// patterns holds the bindings that have one resource type and name.
type patterns struct{ literal, prefixed *byPrincipal }

// byPrincipal holds the bindings of one resource pattern.
type byPrincipal = radix[[]*entry]

// entry is a binding with its parsed host.
type entry struct {
	Binding
	hosts netip.Prefix
}

// Len returns the number of bindings.
func (s *Set) Len() int { return s.count }

// With returns the set with a binding added. The binding must be valid.
func (s *Set) With(b Binding) *Set { return s.update(b, true) }

// Without returns the set with a binding removed. The binding must be valid.
func (s *Set) Without(b Binding) *Set { return s.update(b, false) }

func (s *Set) update(b Binding, add bool) *Set {
	if b.Permission == Block {
		return s.updateBlock(b, add)
	}
	names, changed := withBinding(s.byType[b.Type], b.Principal, b, add)
	if !changed {
		return s
	}

	next := *s
	next.byType[b.Type] = names
	if b.Permission == Deny {
		next.foldedDenies[b.Type], _ = withBinding(s.foldedDenies[b.Type], foldCase(b.Principal), b, add)
	}
	if add {
		next.count++
	} else {
		next.count--
	}
	return &next
}

// withBinding adds or removes a binding under its resource pattern and the key of its principal.
func withBinding(names *radix[patterns], key string, b Binding, add bool) (_ *radix[patterns], changed bool) {
	named := radixGet(names, b.Name)
	tree := &named.literal
	if b.Pattern == Prefixed {
		tree = &named.prefixed
	}

	if *tree, changed = withEntry(*tree, key, b, add); !changed {
		return names, false
	}
	return radixWith(names, b.Name, pointerIf(named != patterns{}, named)), true
}

func withEntry(tree *byPrincipal, key string, b Binding, add bool) (_ *byPrincipal, changed bool) {
	entries := radixGet(tree, key)
	at := slices.IndexFunc(entries, func(e *entry) bool { return e.Binding == b })
	switch {
	case add == (at >= 0):
		return tree, false
	case add:
		entries = append(slices.Clip(entries), &entry{b, parseHost(b.Host)})
	default:
		entries = slices.Concat(entries[:at], entries[at+1:])
	}
	return radixWith(tree, key, pointerIf(len(entries) > 0, entries)), true
}

func pointerIf[V any](keep bool, v V) *V {
	if keep {
		return &v
	}
	return nil
}

// applicable visits the non-empty resource patterns that apply to a resource.
func (s *Set) applicable(r Resource, visit func(*byPrincipal)) {
	applicableIn(s.byType[r.Type], r, visit)
}

func applicableIn(names *radix[patterns], r Resource, visit func(*byPrincipal)) {
	radixDescend(names, r.Name, func(p *patterns, exact bool) {
		if p.prefixed != nil {
			visit(p.prefixed)
		}
		if exact && p.literal != nil {
			visit(p.literal)
		}
	})
	if wildcard := radixGet(names, Wildcard).literal; wildcard != nil && r.Name != Wildcard {
		visit(wildcard)
	}
}

// All returns every binding, including the blocks.
func (s *Set) All() []Binding {
	return append(s.Find(Filter{Type: AnyType, Pattern: AnyPattern, Operation: AnyOperation, Permission: AnyPermission}), s.Blocks()...)
}

// Find returns the bindings that a filter selects. Those of one resource pattern are adjacent.
func (s *Set) Find(f Filter) []Binding {
	if f.Permission == Block {
		return slices.DeleteFunc(s.Blocks(), func(b Binding) bool { return !f.matchesEntry(b) })
	}
	var found []Binding
	collect := func(tree *byPrincipal) {
		radixEach(tree, func(entries *[]*entry) {
			for _, e := range *entries {
				if f.matchesEntry(e.Binding) {
					found = append(found, e.Binding)
				}
			}
		})
	}
	collectBoth := func(p *patterns) {
		collect(p.literal)
		collect(p.prefixed)
	}
	for t := TypeTopic; t <= TypeUser; t++ {
		switch {
		case f.Type != AnyType && f.Type != t:
		case f.Name == nil:
			radixEach(s.byType[t], collectBoth)
		case f.Pattern == Match:
			s.applicable(Resource{t, *f.Name}, collect)
		default:
			collectBoth(new(radixGet(s.byType[t], *f.Name)))
		}
	}
	return found
}
