package backup

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/sluicelog/sluice/controller/meta"
	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/kafkaproto/memory"
	"github.com/sluicelog/sluice/log/bucket"
)

const (
	// A bucket can have thousands of backups, so Names reads few for each id and in all.
	maxReadsPerID, maxReads = 4, 32
	// decodedCopies estimates the memory of a backup and its image, relative to its compressed size.
	decodedCopies = 32
)

// Names finds the topics of ids that the metadata no longer has. It serves one request.
type Names struct {
	Store bucket.Store
	Image *meta.Image
	// Need is called with the memory for a backup.
	Need func(bytes int) error

	unread []bucket.Item
	reads  int
	known  map[kafkaproto.TopicID]string
	// origins are those of the restored topics.
	origins map[kafkaproto.TopicID][]string
	err     error
}

// Origins returns the names of the topics of which an id is a restored copy. Call Of first.
func (n *Names) Origins(id kafkaproto.TopicID) []string { return n.origins[id] }

// Err returns the first reason why Of may have missed a name that a backup has.
func (n *Names) Err() error { return n.err }

// Of returns the topic of an id that had an upload at some time, or "" if the backups that it could read lack the id.
func (n *Names) Of(ctx context.Context, id kafkaproto.TopicID, uploaded time.Time) string {
	if n.known == nil {
		n.known = make(map[kafkaproto.TopicID]string)
		n.origins = make(map[kafkaproto.TopicID][]string)
		n.err = n.Store.List(ctx, keyPrefix, func(item bucket.Item) error {
			if _, ok := parseKey(item.Key); ok {
				n.unread = append(n.unread, item)
			}
			return nil
		})
	}
	if topic, tried := n.known[id]; tried {
		return topic
	}

	n.sortByRelevance(uploaded)
	n.known[id] = ""
	for range min(maxReadsPerID, len(n.unread)) {
		n.err = cmp.Or(n.err, n.read(ctx, n.unread[0]))
		n.unread = n.unread[1:]
		if n.known[id] != "" {
			break
		}
	}
	return n.known[id]
}

// sortByRelevance puts the last inherited backup first, which has the topics that the restore excluded. The others follow
// by their distance from an upload.
func (n *Names) sortByRelevance(uploaded time.Time) {
	var inherited int64
	if restore := n.Image.Restore(); restore != nil {
		inherited = restore.Inherited
	}
	first := name{sequence: inherited, series: n.Image.LastBackup().Series}.key()

	distance := func(item bucket.Item) time.Duration {
		if item.Key == first {
			return -1
		}
		return item.Modified.Sub(uploaded).Abs()
	}
	slices.SortStableFunc(n.unread, func(a, b bucket.Item) int { return cmp.Compare(distance(a), distance(b)) })
}

func (n *Names) read(ctx context.Context, item bucket.Item) error {
	if n.reads == maxReads {
		return fmt.Errorf("one request reads at most %d backups", maxReads)
	}
	n.reads++

	// A request that cannot get its memory fails as a whole, which a name is not worth.
	if decodedCopies*item.Size > int64(memory.MaxDecoded()/2) || n.Need(decodedCopies*int(item.Size)) != nil {
		return fmt.Errorf("%s is too large for this request", item.Key)
	}
	backup, _ := parseKey(item.Key) // Of has checked it.
	f, err := readBackup(ctx, n.Store, backup)
	if err != nil {
		return err
	}
	img, err := f.image()
	if err != nil {
		return fmt.Errorf("read backup %d: %w", backup.sequence, err)
	}

	for topic := range img.Topics() {
		n.known[topic.ID] = topic.Name
		if r := img.TopicRestore(topic.Name); r != nil {
			n.origins[topic.ID] = r.Origins
		}
	}
	return nil
}
