package cli

import (
	"fmt"
)

// tp names a partition.
type tp struct {
	topic     string
	partition int32
}

// String gives the partition as the commands take it: orders/3.
func (p tp) String() string { return fmt.Sprintf("%s/%d", p.topic, p.partition) }
