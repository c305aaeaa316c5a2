package acl

import (
	"slices"
	"strings"
)

// radix is an immutable radix tree from strings to *V. The nil tree is empty.
// It has no methods, because Go would compile them again in every package that uses a Set.
type radix[V any] struct {
	label    string      // the part of the key between the parent and this node
	value    *V          // nil if no key ends here
	children []*radix[V] // ordered by the first byte of their labels
}

func radixSearch[V any](n *radix[V], first byte) (int, bool) {
	return slices.BinarySearchFunc(n.children, first, func(c *radix[V], b byte) int { return int(c.label[0]) - int(b) })
}

// radixDescend calls visit for each stored key that is a prefix of key, shortest first.
func radixDescend[V any](n *radix[V], key string, visit func(v *V, exact bool)) {
	for n != nil && strings.HasPrefix(key, n.label) {
		key = key[len(n.label):]
		if n.value != nil {
			visit(n.value, key == "")
		}
		if key == "" {
			return
		}
		at, ok := radixSearch(n, key[0])
		if !ok {
			return
		}
		n = n.children[at]
	}
}

// radixGet returns the value of key, or the zero value.
func radixGet[V any](n *radix[V], key string) (found V) {
	radixDescend(n, key, func(v *V, exact bool) {
		if exact {
			found = *v
		}
	})
	return found
}

// radixBelow returns the tree of the keys that start with prefix, without that prefix.
func radixBelow[V any](n *radix[V], prefix string) (tree radix[V], ok bool) {
	for n != nil && len(n.label) < len(prefix) && strings.HasPrefix(prefix, n.label) {
		prefix = prefix[len(n.label):]
		at, found := radixSearch(n, prefix[0])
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

// radixWith returns a tree in which key has the value v. A nil v removes the key.
func radixWith[V any](n *radix[V], key string, v *V) *radix[V] {
	if n == nil {
		return radixCompact(&radix[V]{label: key, value: v})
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
		return radixCompact(next)
	}
	at, ok := radixSearch(next, key[0])
	if !ok {
		next.children = slices.Insert(next.children, at, nil)
	}
	if next.children[at] = radixWith(next.children[at], key, v); next.children[at] == nil {
		next.children = slices.Delete(next.children, at, at+1)
	}
	return radixCompact(next)
}

// radixCompact removes a node that neither holds a value nor branches.
func radixCompact[V any](n *radix[V]) *radix[V] {
	switch {
	case n.value != nil || len(n.children) > 1:
		return n
	case len(n.children) == 1:
		only := n.children[0]
		return &radix[V]{n.label + only.label, only.value, only.children}
	}
	return nil
}

// radixEach visits the values in the order of their keys.
func radixEach[V any](n *radix[V], visit func(*V)) {
	if n == nil {
		return
	}
	if n.value != nil {
		visit(n.value)
	}
	for _, c := range n.children {
		radixEach(c, visit)
	}
}
