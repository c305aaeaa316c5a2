package backup

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/sluicelog/sluice/controller/meta"
	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/log/bucket"
)

const (
	keyPrefix = "backups/"
	// The newest keepCount backups never expire.
	keepCount = 3
)

// keepFor returns the age at which a backup expires, by the difference of sequences. As long as the objects of deleted
// records stay, a restore needs the backup before the deletion, and an older one for the positions.
func keepFor(deleteDelay, interval time.Duration) time.Duration {
	const day = 24 * time.Hour
	return max(day, deleteDelay+3*interval)
}

// name identifies a backup.
type name struct {
	sequence int64
	series   string
}

func (n name) key() string { return fmt.Sprintf("%s%016d-%s", keyPrefix, n.sequence, n.series) }

func parseKey(key string) (name, bool) {
	digits, series, _ := strings.Cut(strings.TrimPrefix(key, keyPrefix), "-")
	sequence, err := strconv.ParseInt(digits, 10, 64)
	_, invalid := kafkaproto.ParseTopicID(series)
	n := name{sequence, series}
	return n, err == nil && invalid == nil && len(digits) == 16 && sequence > 0 && n.key() == key
}

type entry struct {
	name
	modified time.Time
}

// catalog lists backups, oldest first.
type catalog []entry

func listBackups(ctx context.Context, s bucket.Store) (c catalog, err error) {
	err = s.List(ctx, keyPrefix, func(item bucket.Item) error {
		if n, ok := parseKey(item.Key); ok {
			c = append(c, entry{n, item.Modified})
		}
		return nil
	})
	if err != nil {
		return nil, fmt.Errorf("list the backups: %w", err)
	}
	return c, nil
}

func (s *Service) listBackups(ctx context.Context) (c catalog, err error) {
	err = s.retry(ctx, func() (err error) { c, err = listBackups(ctx, s.watched()); return err })
	return c, err
}

func (c catalog) filter(keep func(entry) bool) catalog {
	return slices.DeleteFunc(slices.Clone(c), func(e entry) bool { return !keep(e) })
}

func (c catalog) of(series string) catalog {
	return c.filter(func(e entry) bool { return e.series == series })
}

// expired returns the backups of a series that may be deleted (R1). It keeps those that a restore has inherited: only they
// name the topics that this restore or an earlier one left out.
func (c catalog) expired(series string, inherited int64, keep time.Duration) catalog {
	own := c.of(series)
	if len(own) <= keepCount {
		return nil
	}
	limit := own[len(own)-1].sequence - keep.Milliseconds()
	return own[:len(own)-keepCount].filter(func(e entry) bool { return e.sequence < limit && e.sequence > inherited })
}

// choose returns the backup with a sequence number, or for 0 the newest. It ignores this cluster's own series.
func (c catalog) choose(sequence int64, own string) (name, error) {
	c = c.filter(func(e entry) bool { return e.series != own && (sequence == 0 || e.sequence == sequence) })
	switch {
	case len(c) == 0 && sequence != 0:
		return name{}, kafkaproto.Faultf(kerr.ResourceNotFound, "the bucket has no backup %d to restore", sequence)
	case len(c) == 0:
		return name{}, kafkaproto.Faultf(kerr.ResourceNotFound, "the bucket has no backup of another cluster under %s; check sluice.remote.url", keyPrefix)
	}
	newest := c[len(c)-1]
	if others := c.filter(func(e entry) bool { return e.series != newest.series }); len(others) > 0 {
		return name{}, blockedf("several clusters have written backups here: choose %s or %s with --backup", newest, others[len(others)-1])
	}
	return newest.name, nil
}

func (e entry) String() string {
	return fmt.Sprintf("%d (%s)", e.sequence, e.modified.UTC().Format(time.RFC3339))
}

// forPositions returns the backups from which a restore of f may take positions, best first: those at least one interval
// older, and then the younger ones.
func (c catalog) forPositions(f *file) catalog {
	before := c.filter(func(e entry) bool { return e.series == f.series && e.sequence < f.sequence })
	old := len(before.filter(func(e entry) bool { return e.sequence <= f.sequence-f.intervalMs }))
	slices.Reverse(before[:old])
	return before
}

func readBackup(ctx context.Context, s bucket.Store, n name) (*file, error) {
	data, err := bucket.ReadAll(ctx, s, n.key(), maxFileSize)
	var f *file
	if err == nil {
		f, err = decodeFile(data)
	}
	if err == nil && f.name != n {
		err = kafkaproto.Corruptf("it has the content of %.80q", f.key())
	}
	if err != nil {
		return nil, fmt.Errorf("read backup %d: %w", n.sequence, err)
	}
	return f, nil
}

// Verify finds and reads a backup as a restore would, and returns its key.
func Verify(ctx context.Context, s bucket.Store, b meta.Backup) (key string, err error) {
	n := name{b.Sequence, b.Series}
	ctx, cancel := context.WithTimeout(ctx, storeTimeout)
	defer cancel()
	f, err := readBackup(ctx, s, n)
	if err == nil {
		_, err = f.image()
	}
	if err != nil {
		return n.key(), err
	}
	listed, err := listBackups(ctx, s)
	if err == nil && !slices.ContainsFunc(listed, func(e entry) bool { return e.name == n }) {
		err = fmt.Errorf("the store has it but does not list it, so a restore cannot find it: %w", bucket.ErrNotFound)
	}
	return n.key(), err
}

// CheckSeries fails if the bucket has a backup of another series than the cluster's own. A restore inherits the series, so
// that backup is of an unrelated cluster.
func CheckSeries(ctx context.Context, s bucket.Store, own meta.Backup) error {
	listed, err := listBackups(ctx, s)
	if err != nil {
		return err
	}
	if at := slices.IndexFunc(listed, func(e entry) bool { return e.series != own.Series }); at >= 0 {
		return blockedf("the prefix has backups of another cluster, which may need these objects; if nobody will restore it, first delete %s*-%s",
			keyPrefix, listed[at].series)
	}
	return nil
}

// unreadable reports whether reading an object again cannot help.
func unreadable(err error) bool {
	return kafkaproto.IsCorrupt(err) || errors.Is(err, bucket.ErrNotFound) || errors.Is(err, meta.ErrNewerRelease)
}

// blockedf returns an error that persists until an operator acts.
func blockedf(format string, args ...any) error {
	return kafkaproto.Faultf(kerr.PolicyViolation, format, args...)
}

// isBlocked reports whether an error has one of Kafka's codes on which a client does not retry.
func isBlocked(err error) bool {
	code, ok := errors.AsType[*kerr.Error](err)
	return ok && !code.Retriable && code != kerr.InvalidUpdateVersion && code != kerr.BrokerNotAvailable
}

func textOf(err error) string {
	if fault, ok := err.(*kafkaproto.Fault); ok { //nolint:errorlint // a wrapped fault keeps its context
		return *kafkaproto.Message(fault)
	}
	return err.Error()
}
