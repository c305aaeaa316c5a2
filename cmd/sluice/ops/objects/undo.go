package objects

import (
	"context"
	"fmt"
	"strings"
	"time"

	"github.com/sluicelog/sluice/cmd/sluice/ops"
	"github.com/sluicelog/sluice/kafkaproto/remotestorage"
	"github.com/sluicelog/sluice/kafkaproto/units"
)

// UndoWindow says how records that are deleted now can be restored.
type UndoWindow struct {
	// Delay is how long their objects stay at least.
	Delay time.Duration
	// LastBackupMs is the time of the newest backup, or 0.
	LastBackupMs int64
}

// DescribeUndoWindow asks one broker about a tiered topic. The result is zero if the client may not describe the cluster,
// or if the broker does not respond promptly.
func DescribeUndoWindow(ctx context.Context, c *ops.Client, topic string) UndoWindow {
	ctx, cancel := ops.Optional(ctx)
	defer cancel()
	resp, err := send(ctx, c, &remotestorage.Request{Action: remotestorage.Describe, Topics: []string{topic}})
	if err != nil {
		return UndoWindow{}
	}
	return UndoWindow{Delay: units.Duration(resp.Broker.DeleteDelayMs, time.Millisecond), LastBackupMs: resp.Broker.LastBackupMs}
}

// Mistake is the way in which a topic loses records.
type Mistake int

// The mistakes.
const (
	DeletedTopic   Mistake = iota
	DeletedRecords         // by a trim or a setting, so the topic keeps its name
)

// maxNamed is how many topics the command of Advice names. An HTTP header carries it.
const maxNamed = 20

// Advice returns the command that undoes a deletion which begins at some time, and its deadline.
func (w UndoWindow) Advice(began time.Time, topics []string, mistake Mistake) string {
	command, all := "sluice topic restore "+strings.Join(topics, " "), ""
	if len(topics) > maxNamed {
		command, all = "sluice topic restore TOPIC...", " with all of them"
	}

	known := w.Delay != 0 && w.LastBackupMs != 0
	if known {
		command += " --backup " + BackupTime(w.LastBackupMs)
	}
	switch {
	case mistake == DeletedTopic:
	case !known:
		command += " --dry-run"
	case len(topics) > 1:
		command += " --suffix=-restored"
	default:
		command += fmt.Sprintf(" --as %.240s-restored", topics[0])
	}

	if !known {
		return fmt.Sprintf("run %q%s within sluice.remote.delete.delay.ms (15 minutes by default)", command, all)
	}
	return fmt.Sprintf("run %q%s before %s", command, all, began.Add(w.Delay).UTC().Format(time.RFC3339))
}

// BackupTime has milliseconds, so that --backup with that time selects the same backup.
func BackupTime(ms int64) string {
	return time.UnixMilli(ms).UTC().Format("2006-01-02T15:04:05.000Z07:00")
}
