package meta

import (
	"cmp"
	"hash/maphash"
	"iter"
)

// tree is an immutable ordered map: a treap whose priorities are hashes of the keys, so that the
// same keys always make the same shape. treeSet and treeDelete copy the path to the key and share the
// rest; two trees that share much are compared quickly (treeDiff).
//
// tree and treeNode have no methods, to keep the build fast. Go compiles every method of every instance of a
// generic type again in each package that uses a type containing it, and Image contains over 20 instances.
// A generic function is compiled only where it is called.
type tree[K comparable, V any] struct {
	root    *treeNode[K, V]
	compare func(a, b K) int
}

type treeNode[K comparable, V any] struct {
	key         K
	value       V
	priority    uint64
	size        int
	left, right *treeNode[K, V]
}

// treeSeed keeps strangers from choosing names that make a tree a list.
var treeSeed = maphash.MakeSeed()

func newTree[K cmp.Ordered, V any]() tree[K, V] { return tree[K, V]{compare: cmp.Compare[K]} }

func nodeCount[K comparable, V any](n *treeNode[K, V]) int {
	if n == nil {
		return 0
	}
	return n.size
}

// nodeWith gives a copy of n with other children.
func nodeWith[K comparable, V any](n, left, right *treeNode[K, V]) *treeNode[K, V] {
	return &treeNode[K, V]{
		key: n.key, value: n.value, priority: n.priority,
		size: nodeCount(left) + 1 + nodeCount(right), left: left, right: right,
	}
}

// treeLen is the number of keys.
func treeLen[K comparable, V any](t tree[K, V]) int { return nodeCount(t.root) }

// treeGet finds a key.
func treeGet[K comparable, V any](t tree[K, V], key K) (value V, ok bool) {
	for n := t.root; n != nil; {
		switch c := t.compare(key, n.key); {
		case c == 0:
			return n.value, true
		case c < 0:
			n = n.left
		default:
			n = n.right
		}
	}
	return value, false
}

// treeSet gives a tree that has key with value.
func treeSet[K comparable, V any](t tree[K, V], key K, value V) tree[K, V] {
	leaf := &treeNode[K, V]{
		key: key, value: value, priority: maphash.Comparable(treeSeed, key), size: 1,
	}
	t.root = treeSetNode(t, t.root, leaf)
	return t
}

func treeSetNode[K comparable, V any](t tree[K, V], n, leaf *treeNode[K, V]) *treeNode[K, V] {
	if n == nil {
		return leaf
	}
	c := t.compare(leaf.key, n.key)
	if c == 0 {
		return nodeWith(leaf, n.left, n.right)
	}
	if leaf.priority > n.priority || (leaf.priority == n.priority && c < 0) {
		left, _, right := treeSplit(t, n, leaf.key)
		return nodeWith(leaf, left, right)
	}
	if c < 0 {
		return nodeWith(n, treeSetNode(t, n.left, leaf), n.right)
	}
	return nodeWith(n, n.left, treeSetNode(t, n.right, leaf))
}

// treeSplit gives what is below key, the node of key itself if it is there, and what is above.
func treeSplit[K comparable, V any](t tree[K, V], n *treeNode[K, V], key K) (left, at, right *treeNode[K, V]) {
	if n == nil {
		return nil, nil, nil
	}
	switch c := t.compare(key, n.key); {
	case c == 0:
		return n.left, n, n.right
	case c < 0:
		left, at, right = treeSplit(t, n.left, key)
		return left, at, nodeWith(n, right, n.right)
	default:
		left, at, right = treeSplit(t, n.right, key)
		return nodeWith(n, n.left, left), at, right
	}
}

// treeDelete gives a tree without key.
func treeDelete[K comparable, V any](t tree[K, V], key K) tree[K, V] {
	if _, ok := treeGet(t, key); ok {
		t.root = treeWithout(t, t.root, key)
	}
	return t
}

func treeWithout[K comparable, V any](t tree[K, V], n *treeNode[K, V], key K) *treeNode[K, V] {
	switch c := t.compare(key, n.key); {
	case c == 0:
		return treeMerge(t, n.left, n.right)
	case c < 0:
		return nodeWith(n, treeWithout(t, n.left, key), n.right)
	default:
		return nodeWith(n, n.left, treeWithout(t, n.right, key))
	}
}

func treeMerge[K comparable, V any](t tree[K, V], a, b *treeNode[K, V]) *treeNode[K, V] {
	switch {
	case a == nil:
		return b
	case b == nil:
		return a
	case a.priority > b.priority || (a.priority == b.priority && t.compare(a.key, b.key) < 0):
		return nodeWith(a, a.left, treeMerge(t, a.right, b))
	default:
		return nodeWith(b, treeMerge(t, a, b.left), b.right)
	}
}

// treeAll goes over the values in the order of their keys.
func treeAll[K comparable, V any](t tree[K, V]) iter.Seq[V] {
	return func(yield func(V) bool) { nodeWalk(t.root, yield) }
}

func nodeWalk[K comparable, V any](n *treeNode[K, V], yield func(V) bool) bool {
	return n == nil || (nodeWalk(n.left, yield) && yield(n.value) && nodeWalk(n.right, yield))
}

// treeDiff calls differs for each key whose node is not the same in both trees, in the order of the
// keys; a nil pointer means that the key is missing on that side.
func treeDiff[K comparable, V any](t, other tree[K, V], differs func(old, new *V)) {
	treeDiffNodes(t, t.root, other.root, differs)
}

func treeDiffNodes[K comparable, V any](t tree[K, V], a, b *treeNode[K, V], differs func(old, new *V)) {
	if a == b {
		return
	}
	if a == nil {
		treeDiffNodes(t, a, b.left, differs)
		differs(nil, &b.value)
		treeDiffNodes(t, a, b.right, differs)
		return
	}
	var left, at, right *treeNode[K, V]
	if b != nil && b.key == a.key {
		left, at, right = b.left, b, b.right
	} else {
		left, at, right = treeSplit(t, b, a.key)
	}
	treeDiffNodes(t, a.left, left, differs)
	if at == nil {
		differs(&a.value, nil)
	} else if at != a {
		differs(&a.value, &at.value)
	}
	treeDiffNodes(t, a.right, right, differs)
}
