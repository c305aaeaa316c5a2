package format

// verdicts remembers the result of comparing each pair of types, so that a check of recursive schemas ends.
type verdicts[K comparable] struct {
	check *check
	known map[K]verdict
	// trail lists the pairs found compatible. They may rest on an assumption about a pair that is still open.
	trail []K
	depth int
}

type verdict struct {
	open       bool
	path       *fieldPath // where an open pair was entered
	compatible bool
	reported   bool
}

// decide calls compare unless the pair has a verdict. An open pair that recurs further into the value is assumed to
// be compatible, which is sound because values are finite.
func (v *verdicts[K]) decide(pair K, path *fieldPath, compare func() bool) bool {
	if !v.check.spend(1, v.depth) {
		return false
	}
	reporting := v.check.muted == 0
	switch known, ok := v.known[pair]; {
	case known.open:
		return known.path != path
	case ok && (known.compatible || known.reported || !reporting):
		return known.compatible
	case v.known == nil:
		v.known = map[K]verdict{}
	}
	v.check.spend(4, 0) // for the memory of the verdict
	v.known[pair] = verdict{open: true, path: path}
	mark := len(v.trail)
	v.depth++
	compatible := compare()
	v.depth--
	v.known[pair] = verdict{compatible: compatible, reported: reporting}
	if compatible {
		v.trail = append(v.trail, pair)
		return true
	}
	for _, assumed := range v.trail[mark:] {
		delete(v.known, assumed)
	}
	v.trail = v.trail[:mark]
	return false
}
