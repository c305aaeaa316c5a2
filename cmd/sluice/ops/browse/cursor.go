package browse

import (
	"fmt"
	"maps"
	"math"
	"slices"
	"strconv"
	"strings"

	"github.com/sluicelog/sluice/cmd/sluice/ops"
)

// Cursor holds an offset for each partition.
type Cursor map[int32]int64

// UnknownEnd is the end of a partition that had no leader. In Query.After it selects no record, and the page has the real end.
const UnknownEnd = math.MaxInt64

// String returns a form that needs no escaping in a URL, such as 0-12.1-40.
func (c Cursor) String() string {
	var parts []string
	for _, p := range slices.Sorted(maps.Keys(c)) {
		parts = append(parts, fmt.Sprintf("%d-%d", p, c[p]))
	}
	return strings.Join(parts, ".")
}

// ParseCursor is the inverse of Cursor.String. It returns nil for "".
func ParseCursor(s string) (Cursor, error) {
	if s == "" {
		return nil, nil
	}
	c := Cursor{}
	for part := range strings.SplitSeq(s, ".") {
		left, right, _ := strings.Cut(part, "-")
		partition, partitionErr := strconv.ParseUint(left, 10, 31)
		offset, offsetErr := strconv.ParseUint(right, 10, 63)
		if partitionErr != nil || offsetErr != nil {
			return nil, ops.Errorf(ops.Invalid, "invalid cursor: %.40q is not partition-offset", part)
		}
		c[int32(partition)] = int64(offset)
	}
	return c, nil
}
