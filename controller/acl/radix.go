package acl

import (
	"slices"
	"strings"
)

// radix is an immutable radix tree from strings to *V. The nil tree is empty.
type radix[V any] struct {
	label    string      // the part of the key between the parent and this node
	value    *V          // nil if no key ends here
	children []*radix[V] // ordered by the first byte of their labels
}

func (n *radix[V]) search(first byte) (int, bool) {
	return slices.BinarySearchFunc(n.children, first, func(c *radix[V], b byte) int { return int(c.label[0]) - int(b) })
}

// descend calls visit for each stored key that is a prefix of key, shortest first.
func (n *radix[V]) descend(key string, visit func(v *V, exact bool)) {
	for n != nil && strings.HasPrefix(key, n.label) {
		key = key[len(n.label):]
		if n.value != nil {
			visit(n.value, key == "")
		}
		if key == "" {
			return
		}
		at, ok := n.search(key[0])
		if !ok {
			return
		}
		n = n.children[at]
	}
}

// get returns the value of key, or the zero value.
func (n *radix[V]) get(key string) (found V) {
	n.descend(key, func(v *V, exact bool) {
		if exact {
			found = *v
		}
	})
	return found
}

// below returns the tree of the keys that start with prefix, without that prefix.
func (n *radix[V]) below(prefix string) (tree radix[V], ok bool) {
	for n != nil && len(n.label) < len(prefix) && strings.HasPrefix(prefix, n.label) {
		prefix = prefix[len(n.label):]
		at, found := n.search(prefix[0])
		if !found {
			return tree, false
		}
		n = n.children[at]
	}
	if n == nil || !strings.HasPrefix(n.label, prefix) {
		return tree, false
	}
	return radix[V]{n.label[len(prefix):], n.value, n.children}, true
}

// with returns a tree in which key has the value v. A nil v removes the key.
func (n *radix[V]) with(key string, v *V) *radix[V] {
	if n == nil {
		return (&radix[V]{label: key, value: v}).compact()
	}
	shared := 0
	for shared < min(len(key), len(n.label)) && key[shared] == n.label[shared] {
		shared++
	}
	next := &radix[V]{label: n.label[:shared]}
	if shared < len(n.label) {
		next.children = []*radix[V]{{n.label[shared:], n.value, n.children}}
	} else {
		next.value, next.children = n.value, slices.Clone(n.children)
	}
	if key = key[shared:]; key == "" {
		next.value = v
		return next.compact()
	}
	at, ok := next.search(key[0])
	if !ok {
		next.children = slices.Insert(next.children, at, nil)
	}
	if next.children[at] = next.children[at].with(key, v); next.children[at] == nil {
		next.children = slices.Delete(next.children, at, at+1)
	}
	return next.compact()
}

// compact removes a node that neither holds a value nor branches.
func (n *radix[V]) compact() *radix[V] {
	switch {
	case n.value != nil || len(n.children) > 1:
		return n
	case len(n.children) == 1:
		only := n.children[0]
		return &radix[V]{n.label + only.label, only.value, only.children}
	}
	return nil
}

// each visits the values in the order of their keys.
func (n *radix[V]) each(visit func(*V)) {
	if n == nil {
		return
	}
	if n.value != nil {
		visit(n.value)
	}
	for _, c := range n.children {
		c.each(visit)
	}
}
