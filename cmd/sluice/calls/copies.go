package calls

import (
	"fmt"

	"github.com/sluicelog/sluice/cmd/sluice/internal/wording"
)

// Copies is the tag of ListPartitionReassignments that has the progress of the new replicas of the partitions that the broker leads.
const Copies Tag[Empty, CopyReport] = 0x5246

// CopyReport is one broker's part in the running reassignments and rebuilds.
type CopyReport struct {
	Broker int32  `json:"broker"`
	Copies []Copy `json:"copies,omitempty"`
	// Receives limits the snapshots that this broker fetches for its own new replicas.
	Receives *Throttle `json:"receives,omitempty"`
	// Fenced lists the brokers that the controller has not reached for their session timeout.
	Fenced []int32 `json:"fenced,omitempty"`
}

// Throttle is a limit that all new replicas share.
type Throttle struct {
	Setting        string `json:"setting"`
	Broker         int32  `json:"broker"`
	BytesPerSecond int64  `json:"bytes_per_second"`
}

// String returns the rate and its origin.
func (t Throttle) String() string {
	return fmt.Sprintf("%s/s (%s of broker %d)", wording.Bytes(t.BytesPerSecond), t.Setting, t.Broker)
}

// Copy is the progress of one new replica, as its leader sees it.
type Copy struct {
	Topic      string `json:"topic"`
	Partition  int32  `json:"partition"`
	Broker     int32  `json:"broker"`
	BytesLeft  int64  `json:"bytes_left"`
	TotalBytes int64  `json:"total_bytes"`
	// Rates is nil until the leader has two samples.
	Rates *CopyRates `json:"rates,omitempty"`
	// Restoring is true if the replica restores redundancy. No throttle keeps it from catching up.
	Restoring bool `json:"restoring,omitempty"`
	// Throttle is nil without a limit, and if Restoring is true.
	Throttle *Throttle `json:"throttle,omitempty"`
	// BacklogThrottle limits the earlier records of a replica that restores redundancy. New records pass it.
	BacklogThrottle *Throttle `json:"backlog_throttle,omitempty"`
	// Rebuild is true if the replica replaces a lost or corrupt one on the same broker. That is no reassignment.
	Rebuild bool `json:"rebuild,omitempty"`
	// Snapshot is true while the replica receives segment files.
	Snapshot bool  `json:"snapshot,omitempty"`
	Trend    Trend `json:"trend,omitempty"`
}

// CopyRates are recent means, in bytes per second.
type CopyRates struct {
	Copied  int64 `json:"copied"`
	Written int64 `json:"written"`
}

// Trend is the reason why a new replica does not catch up, or empty.
type Trend string

// The trends.
const (
	BelowWriteRate Trend = "throttle_below_write_rate"
	Growing        Trend = "growing"
)

// Warning returns the effect of a trend and its remedy, or two empty texts.
func (t Trend) Warning(throttle *Throttle) (text, remedy string) {
	switch {
	case t == "":
		return "", ""
	case throttle == nil:
		return "a reassignment is not catching up, because its bytes left grow", "check the network, and the disk of the new replica's broker"
	case t == BelowWriteRate:
		return "a reassignment cannot catch up, because the throttle of " + throttle.String() + " is below the write rate",
			`raise the throttle with "sluice config set"`
	}
	return "a reassignment is not catching up, because its bytes left grow",
		"raise the throttle of " + throttle.String() + ", which all reassignments share, or check the new replica's broker"
}
