package api

// mayRepeat reports whether a request may name a partition twice. False is certain, and saves the caller a map with an
// entry for each partition. topic returns a topic's name or id, and its partitions.
func mayRepeat[T, P any, K comparable](topics []T, topic func(*T) (K, []P), number func(*P) int32) bool {
	named := make(map[K]struct{}, len(topics))
	for i := range topics {
		key, partitions := topic(&topics[i])
		named[key] = struct{}{}
		if len(named) <= i || (!ascends(partitions, number) && collides(partitions, number)) {
			return true
		}
	}
	return false
}

func ascends[P any](partitions []P, number func(*P) int32) bool {
	last := int32(-1)
	for i := range partitions {
		n := number(&partitions[i])
		if n <= last {
			return false
		}
		last = n
	}
	return true
}

// collides reports whether two numbers are equal modulo 4,096.
func collides[P any](partitions []P, number func(*P) int32) bool {
	var seen [64]uint64
	for i := range partitions {
		n := uint32(number(&partitions[i]))
		word, bit := &seen[n/64%64], uint64(1)<<(n%64)
		if *word&bit != 0 {
			return true
		}
		*word |= bit
	}
	return false
}
