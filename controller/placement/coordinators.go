package placement

import "iter"

// coordinates reports whether the partition's leader is a coordinator. After a change of that leader, groups or
// transactions wait until the new one has loaded their state.
func (p *part) coordinates() bool {
	return p.Topic == "__consumer_offsets" || p.Topic == "__transaction_state" || p.Topic == "__share_group_state"
}

// coordinatorsLast yields partitions in the order in which their leaders should move for balance.
func coordinatorsLast(parts []*part) iter.Seq[*part] {
	return func(yield func(*part) bool) {
		for _, coordinators := range [...]bool{false, true} {
			for _, p := range parts {
				if p.coordinates() == coordinators && !yield(p) {
					return
				}
			}
		}
	}
}
