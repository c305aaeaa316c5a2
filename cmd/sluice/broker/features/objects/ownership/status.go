package ownership

import (
	"errors"
	"fmt"
	"slices"
	"syscall"
	"time"

	"github.com/sluicelog/sluice/kafkaproto/feature"
	"github.com/sluicelog/sluice/log/bucket"
)

// State is a node's view of the ownership.
type State string

// The states. Foreign, Missing and Full need an operator.
const (
	Owned       State = "owned"
	Confirming  State = "confirming" // after a start, or while the controller claims an empty prefix
	Fencing     State = "fencing"    // after a claim
	Foreign     State = "foreign"
	Missing     State = "missing"
	Unreachable State = "unreachable"
	Full        State = "full" // the store rejects writes for lack of space
	BelowLevel  State = "needs-upgrade"
)

// Status is a State with its explanation.
type Status struct {
	State State
	// Problem says what is wrong and what to do. It is "" for a state that ends by itself.
	Problem string
	// Cause and Remedy say the same separately.
	Cause, Remedy string
}

func problem(state State, cause, remedy string) Status {
	return Status{state, cause + "; " + remedy, cause, remedy}
}

func unreachable(cause string) Status {
	return Status{Unreachable, cause, cause, "check the store, and the endpoint and credentials in sluice.remote.*"}
}

// FullRemedy is all that helps: a deletion without the lease could destroy the objects of a restored cluster.
const FullRemedy = "raise the quota or add space first, because deleting topics or records needs writes too; remove no objects by hand"

func isFull(err error) bool {
	return errors.Is(err, bucket.ErrFull) || errors.Is(err, syscall.ENOSPC) || errors.Is(err, syscall.EDQUOT)
}

const stopped = "uploads, backups and the deletion of uploaded local segments are stopped"

// outcome is the result of the last round.
type outcome struct {
	reading
	done              bool // false before the first round
	outdated          bool // the token was unknown, and the controller did not confirm this node's metadata
	readErr, writeErr error
	// ownedAt is when this node last had a lease or saw a fence, or else when it started.
	ownedAt time.Duration
}

// Status returns this node's view, without a request.
func (s *Service) Status() Status {
	last, image := s.last.Load(), s.o.Image()
	claim := image.RemoteOwner()
	known := slices.Contains(claim.Tokens, last.Token)
	switch {
	case !last.done:
		return Status{State: Confirming}
	case last.readErr != nil:
		return unreachable("failed to read from object storage: " + last.readErr.Error())
	case isFull(last.writeErr):
		return problem(Full, "failed to renew the ownership of object storage: "+last.writeErr.Error()+"; "+stopped, FullRemedy)
	case last.writeErr != nil && last.First:
		return problem(Unreachable, "object storage has accepted the new object owner, but does not overwrite it: "+last.writeErr.Error()+"; "+stopped,
			"remove any retention policy or lock from the bucket, and allow overwrites and deletions")
	case last.writeErr != nil:
		return unreachable("failed to renew the ownership of object storage: " + last.writeErr.Error())
	case image.FeatureLevel() < feature.Level6:
		return problem(BelowLevel, "object storage needs feature level 6", "run sluice cluster upgrade")
	case s.guard.Owned():
		return Status{State: Owned}
	case known && last.Fence != "":
		return Status{State: Fencing}
	case !known && last.outdated:
		return problem(Foreign, "this node cannot tell which cluster owns sluice.remote.url, because its metadata may be outdated; on it, "+stopped,
			"check its disk and its connection to the controller")
	case !known && !last.missing:
		advice := "correct the URL, or stop that cluster and run sluice remote claim"
		if !claim.Established {
			advice = "to replace that cluster with this new one, run sluice cluster restore; otherwise " + advice
		}
		return problem(Foreign, fmt.Sprintf("another cluster, or a copy of this one, owns sluice.remote.url (cluster id %.40q, last active %s); %s",
			last.Cluster, lastActive(last.WrittenMs), stopped), advice)
	case last.missing && (!last.empty || claim.Established):
		advice := "correct the URL, or run sluice remote verify and then sluice remote claim"
		if s.guard.directory {
			advice = "mount the directory's file system; if it is mounted, " + advice
		}
		return problem(Missing, "sluice.remote.url has no owner object; "+stopped, advice)
	case s.o.Clock.Steady() > last.ownedAt+2*s.o.Settings.Lease():
		return problem(Confirming, "no controller renews the ownership of sluice.remote.url; "+stopped,
			"check that the active controller has the same object storage settings, and that the bucket is not full")
	}
	return Status{State: Confirming}
}

func lastActive(ms int64) string {
	if ms <= 0 {
		return "at an unknown time"
	}
	return time.UnixMilli(ms).UTC().Format(time.RFC3339)
}
