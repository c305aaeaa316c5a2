package acl

import "strings"

// Block is the permission of a binding that denies a user everything, even a super user. It is not an ACL of any
// resource, so it changes no decision for other users. Kafka has no such permission, and only a Filter that names it
// selects it, so Kafka's tools neither list nor delete a block.
const Block Permission = 0x51

// BlockOf returns the binding that blocks a principal of the form User:name.
func BlockOf(principal string) Binding {
	return Binding{Type: TypeCluster, Name: clusterName, Pattern: Literal, Principal: principal, Host: Wildcard, Operation: All, Permission: Block}
}

func (b Binding) isValidBlock() bool {
	name, isUser := strings.CutPrefix(b.Principal, "User:")
	return b == BlockOf(b.Principal) && isUser && name != "" && name != Wildcard
}

// Blocked returns the block of a principal, or nil. The binding must not be modified.
func (s *Set) Blocked(principal string) *Binding { return radixGet(s.blocks, principal) }

// BlockOn is Blocked for a caller, whose aliases count too.
func (s *Set) BlockOn(p Principal) *Binding {
	block := s.Blocked(p.name)
	p.aliases.each(func(alias string) {
		if found := radixGet(s.foldedBlocks, alias); block == nil && len(found) > 0 {
			block = &found[0].Binding
		}
	})
	return block
}

// Blocks returns all blocks, sorted by principal.
func (s *Set) Blocks() (all []Binding) {
	radixEach(s.blocks, func(b **Binding) { all = append(all, **b) })
	return all
}

func (s *Set) updateBlock(b Binding, add bool) *Set {
	if add == (s.Blocked(b.Principal) != nil) {
		return s
	}
	next := *s
	next.blocks = radixWith(s.blocks, b.Principal, pointerIf(add, &b))
	next.foldedBlocks, _ = withEntry(s.foldedBlocks, foldCase(b.Principal), b, add)
	if next.count--; add {
		next.count = s.count + 1
	}
	return &next
}
