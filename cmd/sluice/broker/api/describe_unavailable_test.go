package api

import (
	"fmt"
	"sync"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/sluicelog/sluice/controller/coord"
)

func TestUnavailablePartitionFailsOnlyItsIDs(t *testing.T) {
	const partitions = 3
	down := func(s describedTransaction) bool { return coord.PartitionOf(s.TransactionalID, partitions) == 1 }
	all := make([]describedTransaction, 5*describesAtOnce)
	for i := range all {
		all[i].TransactionalID = fmt.Sprint("id-", i)
	}
	waits := 0
	describeInWindows(all, partitions, func(s *describedTransaction, _ *sync.WaitGroup) {
		if down(*s) {
			waits++
			s.ErrorCode = kerr.CoordinatorNotAvailable.Code
		} else {
			s.State = "Empty"
		}
	})
	if waits == 0 || waits > describesAtOnce {
		t.Errorf("%d ids waited for the unavailable partition, want only those of the first window", waits)
	}
	for _, s := range all {
		if down(s) != (s.ErrorCode == kerr.CoordinatorNotAvailable.Code) || down(s) == (s.State == "Empty") {
			t.Fatalf("%s has error code %d and state %q", s.TransactionalID, s.ErrorCode, s.State)
		}
	}
}
