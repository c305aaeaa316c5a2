package meta

import (
	"hash/maphash"
	"iter"
)

// treeFrom yields the values whose keys are at least key, in ascending order.
func treeFrom[K comparable, V any](t tree[K, V], key K) iter.Seq[V] {
	return func(yield func(V) bool) { treeAscend(t, t.root, key, yield) }
}

func treeAscend[K comparable, V any](t tree[K, V], n *treeNode[K, V], key K, yield func(V) bool) bool {
	for n != nil && t.compare(n.key, key) < 0 {
		n = n.right
	}
	return n == nil || treeAscend(t, n.left, key, yield) && yield(n.value) && nodeWalk(n.right, yield)
}

// treeDownFrom yields the values whose keys are at most key, in descending order.
func treeDownFrom[K comparable, V any](t tree[K, V], key K) iter.Seq[V] {
	return func(yield func(V) bool) { treeDescend(t, t.root, key, yield) }
}

func treeDescend[K comparable, V any](t tree[K, V], n *treeNode[K, V], key K, yield func(V) bool) bool {
	for n != nil && t.compare(n.key, key) > 0 {
		n = n.left
	}
	return n == nil || treeDescend(t, n.right, key, yield) && yield(n.value) && treeDescend(t, n.left, key, yield)
}

// treeCeiling returns the value of the lowest key that is at least key.
func treeCeiling[K comparable, V any](t tree[K, V], key K) (value V, ok bool) {
	for n := t.root; n != nil; {
		if t.compare(n.key, key) < 0 {
			n = n.right
		} else {
			value, ok, n = n.value, true, n.left
		}
	}
	return value, ok
}

// treePut is treeSet. If private is true, no other tree may share a node with t, and the nodes change in place.
func treePut[K comparable, V any](t *tree[K, V], key K, value V, private bool) {
	if !private {
		*t = treeSet(*t, key, value)
		return
	}
	t.root = treeInsert(t, t.root, &treeNode[K, V]{key: key, value: value, priority: maphash.Comparable(treeSeed, key), size: 1})
}

func treeInsert[K comparable, V any](t *tree[K, V], n, leaf *treeNode[K, V]) *treeNode[K, V] {
	if n == nil {
		return leaf
	}
	top := n
	switch c := t.compare(leaf.key, n.key); {
	case c == 0:
		n.value = leaf.value
	case c < 0:
		if n.left = treeInsert(t, n.left, leaf); n.left.priority >= n.priority {
			top = n.left
			n.left, top.right = top.right, n
		}
	default:
		if n.right = treeInsert(t, n.right, leaf); n.right.priority > n.priority {
			top = n.right
			n.right, top.left = top.left, n
		}
	}
	n.size = nodeCount(n.left) + 1 + nodeCount(n.right)
	top.size = nodeCount(top.left) + 1 + nodeCount(top.right)
	return top
}
