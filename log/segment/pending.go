package segment

import (
	"errors"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/sluicelog/sluice/kafkaproto"
)

// ErrUnavailable is in the chain of every failed read of a segment that is not on this disk. The records still
// exist and the replica is intact, so a later read may succeed.
var ErrUnavailable = kafkaproto.Faultf(kerr.KafkaStorageError, "a remote segment is unavailable")

// UnavailableBackoff is how long a fetch waits before it reports ErrUnavailable, unless its deadline is earlier.
const UnavailableBackoff = 500 * time.Millisecond

// PendingError reports that a read needs data that is still being loaded. Nothing is wrong with the log: the
// caller repeats the read when it is notified.
type PendingError struct {
	// Notify calls ready once, when the load has ended, or earlier if it takes long. The call may come from any
	// goroutine, also before Notify returns, so ready must not block or take a lock that the caller of Notify holds.
	Notify func(ready func())
}

func (*PendingError) Error() string { return "the records are still being loaded" }

// AsPending returns the PendingError in err's chain, or nil.
func AsPending(err error) *PendingError {
	pending, _ := errors.AsType[*PendingError](err)
	return pending
}
