package meta

import (
	"hash/maphash"
	"iter"
)

// from yields the values whose keys are at least key, in ascending order.
func (t tree[K, V]) from(key K) iter.Seq[V] {
	return func(yield func(V) bool) { t.ascend(t.root, key, yield) }
}

func (t tree[K, V]) ascend(n *treeNode[K, V], key K, yield func(V) bool) bool {
	for n != nil && t.compare(n.key, key) < 0 {
		n = n.right
	}
	return n == nil || t.ascend(n.left, key, yield) && yield(n.value) && n.right.walk(yield)
}

// downFrom yields the values whose keys are at most key, in descending order.
func (t tree[K, V]) downFrom(key K) iter.Seq[V] {
	return func(yield func(V) bool) { t.descend(t.root, key, yield) }
}

func (t tree[K, V]) descend(n *treeNode[K, V], key K, yield func(V) bool) bool {
	for n != nil && t.compare(n.key, key) > 0 {
		n = n.left
	}
	return n == nil || t.descend(n.right, key, yield) && yield(n.value) && t.descend(n.left, key, yield)
}

// ceiling returns the value of the lowest key that is at least key.
func (t tree[K, V]) ceiling(key K) (value V, ok bool) {
	for n := t.root; n != nil; {
		if t.compare(n.key, key) < 0 {
			n = n.right
		} else {
			value, ok, n = n.value, true, n.left
		}
	}
	return value, ok
}

// put is Set. If private is true, no other tree may share a node with t, and put changes the nodes in place.
func (t *tree[K, V]) put(key K, value V, private bool) {
	if !private {
		*t = t.Set(key, value)
		return
	}
	t.root = t.insert(t.root, &treeNode[K, V]{key: key, value: value, priority: maphash.Comparable(treeSeed, key), size: 1})
}

func (t *tree[K, V]) insert(n, leaf *treeNode[K, V]) *treeNode[K, V] {
	if n == nil {
		return leaf
	}
	top := n
	switch c := t.compare(leaf.key, n.key); {
	case c == 0:
		n.value = leaf.value
	case c < 0:
		if n.left = t.insert(n.left, leaf); n.left.priority >= n.priority {
			top = n.left
			n.left, top.right = top.right, n
		}
	default:
		if n.right = t.insert(n.right, leaf); n.right.priority > n.priority {
			top = n.right
			n.right, top.left = top.left, n
		}
	}
	n.size = n.left.count() + 1 + n.right.count()
	top.size = top.left.count() + 1 + top.right.count()
	return top
}
