package transactions

import "fmt"

// circles is X7. An edge goes from each transaction to who has read what it wrote, and to the next one of the same
// writer; in a circle somebody has read what was not committed yet, or has seen time go back.
func (c *checker) circles() {
	number := make(map[*Txn]int, len(c.h.Txns))
	for i, t := range c.h.Txns {
		number[t] = i
	}
	edges := make([][]int, len(c.h.Txns))
	last := map[int32]int{}
	for i, t := range c.h.Txns {
		if before, ok := last[t.Writer]; ok {
			edges[before] = append(edges[before], i)
		}
		last[t.Writer] = i
		for _, id := range t.Reads {
			if w, ok := c.sent[id]; ok && w.txn != t {
				edges[number[w.txn]] = append(edges[number[w.txn]], i)
			}
		}
	}
	for _, circle := range components(edges) {
		names := ""
		for _, i := range circle[:min(len(circle), 6)] {
			names += fmt.Sprintf(" %d/%d", c.h.Txns[i].Writer, c.h.Txns[i].Number)
		}
		c.fail("circle", Place{}, "%d transactions have read from each other:%s", len(circle), names)
	}
}

// components are the strongly connected components of more than one node, by Tarjan's algorithm. It keeps its own
// stack: paths are as long as the history.
func components(edges [][]int) [][]int {
	type frame struct{ node, edge int }
	var (
		found     [][]int
		stack     []int
		path      []frame
		low       = make([]int, len(edges))
		index     = make([]int, len(edges)) // from 1; 0: not visited
		onStack   = make([]bool, len(edges))
		lastIndex int
	)
	enter := func(n int) {
		lastIndex++
		index[n], low[n], onStack[n] = lastIndex, lastIndex, true
		stack, path = append(stack, n), append(path, frame{node: n})
	}
	leave := func(n int) {
		path = path[:len(path)-1]
		if len(path) > 0 {
			up := path[len(path)-1].node
			low[up] = min(low[up], low[n])
		}
		if low[n] != index[n] {
			return
		}
		var component []int
		for top := -1; top != n; {
			top = stack[len(stack)-1]
			stack, onStack[top] = stack[:len(stack)-1], false
			component = append(component, top)
		}
		if len(component) > 1 {
			found = append(found, component)
		}
	}
	for root := range edges {
		if index[root] == 0 {
			enter(root)
		}
		for len(path) > 0 {
			at := &path[len(path)-1]
			if at.edge == len(edges[at.node]) {
				leave(at.node)
				continue
			}
			to := edges[at.node][at.edge]
			at.edge++
			if index[to] == 0 {
				enter(to)
			} else if onStack[to] {
				low[at.node] = min(low[at.node], index[to])
			}
		}
	}
	return found
}
