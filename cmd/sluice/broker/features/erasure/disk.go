package erasure

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"math"
	"path"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/kafkaproto/ask"
	"github.com/sluicelog/sluice/kafkaproto/batch"
	"github.com/sluicelog/sluice/kafkaproto/task"
	"github.com/sluicelog/sluice/log/segment"
	"github.com/sluicelog/sluice/log/store"
)

// walTime bounds how long the write-ahead log keeps a copy (docs/contributing/write-ahead-log.md).
const walTime = 2 * time.Minute

const (
	// trailTime is how far a healthy follower may trail the high watermark, if it is distant or replicates through the bucket.
	trailTime = 3 * time.Second
	trailPoll = 20 * time.Millisecond
)

const (
	segmentExt       = ".log"
	deletedDirSuffix = "-delete"
)

// suffixes follow segmentExt, in the order in which a file can have them (E2).
var suffixes = []string{segment.Cleaned, segment.Swap, "", segment.Deleted}

// searchDisk covers the directories of a partition, and then the write-ahead log.
func (p *page) searchDisk(ctx context.Context, partition int32) {
	id, end := kafkaproto.PartitionID{Topic: p.Topic, Partition: partition}, p.Ends[partition]
	var log *store.Log
	replica := p.env.Engine.ByID(id)
	if replica != nil && replica.Offline() == nil {
		log = replica.Log()
	}
	if p.due(ctx, partition, "0") {
		p.reportKeptWAL(partition)
		switch {
		case !p.isReplica(partition):
		case log == nil:
			p.doubt(partition, "replica", "it is offline")
		case !p.awaitEnd(ctx, log, end):
			p.doubt(partition, "replica", "it is behind")
		}
	}
	entries, err := p.env.FS.ReadDir(p.env.Dir)
	if err != nil {
		p.doubt(partition, "data directory", err.Error())
	}
	var dirs []string
	for _, entry := range entries {
		if belongsTo(entry.Name(), p.topic.Name, partition) || partition == 0 && p.isSurplus(entry.Name()) {
			dirs = append(dirs, entry.Name())
		}
	}
	for _, dir := range slices.Sorted(slices.Values(dirs)) {
		if err := p.searchDirectory(ctx, partition, dir, log); err != nil {
			p.doubt(partition, "directory "+dir, err.Error())
		}
	}
	if !p.due(ctx, partition, "2") {
		return
	}
	if log != nil && replica.Serving() && log.LocalStart() == log.StartOffset() {
		p.result.Leads = append(p.result.Leads, partition)
	}
	if status, _ := p.Uploader.Status(id); status.Stopped != "" {
		p.result.Stopped = append(p.result.Stopped, partition)
	}
	if p.env.Store.WALOutlives(id, end) {
		const note = "it has removed records, perhaps of other keys"
		p.add(ask.Finding{Partition: partition, Key: -1, Place: "write-ahead log", WithinMs: walTime.Milliseconds(), Note: note})
	}
}

// awaitEnd reports whether a replica has the records before end, or receives them early in the page's time.
func (p *page) awaitEnd(ctx context.Context, log *store.Log, end kafkaproto.Offset) bool {
	for log.EndOffset() < end {
		if p.env.Clock.Steady() > p.began+trailTime || task.Sleep(ctx, p.env.Clock, trailPoll) != nil {
			return false
		}
	}
	return true
}

func (p *page) isReplica(partition int32) bool {
	for _, r := range p.topic.Partitions[partition].Replicas {
		if r.Node == p.env.Peers.Self() {
			return true
		}
	}
	return false
}

// isSurplus reports whether a renamed directory is that of an earlier topic of this name, which had more partitions.
func (p *page) isSurplus(dir string) bool {
	name := dir[:max(strings.LastIndexByte(dir, '.'), 0)]
	partition, err := strconv.ParseInt(name[strings.LastIndexByte(name, '-')+1:], 10, 32)
	return err == nil && int(partition) >= len(p.topic.Partitions) && belongsTo(dir, p.topic.Name, int32(partition))
}

// belongsTo reports whether a directory is that of a partition, or was. The name of a renamed directory has the form
// TOPIC-PARTITION.HEX-REASON, where a long topic is shortened.
func belongsTo(dir, topic string, partition int32) bool {
	const hexDigits, maxName = 32, 255
	number := "-" + strconv.Itoa(int(partition))
	dot := strings.LastIndexByte(dir, '.')
	if dir == topic+number || dot < 0 || strings.IndexByte(dir[dot+1:], '-') != hexDigits {
		return dir == topic+number
	}
	if _, err := strconv.Atoi(dir[dot+1+hexDigits:]); err == nil { // a partition of a topic with such a name
		return false
	}
	name, found := strings.CutSuffix(dir[:dot], number)
	return found && (name == topic || len(dir) > maxName-len("-damaged") && strings.HasPrefix(topic, name))
}

func (p *page) searchDirectory(ctx context.Context, partition int32, dir string, log *store.Log) error {
	entries, err := p.env.FS.ReadDir(path.Join(p.env.Dir, dir))
	if err != nil {
		return err
	}
	var bases []int64
	for _, entry := range entries {
		if !entry.IsDir() && isSetAside(entry.Name()) {
			p.reportSetAside(partition, dir, entry.Name())
		}
		digits, _, isSegment := strings.Cut(entry.Name(), segmentExt)
		if base, err := strconv.ParseInt(digits, 10, 64); isSegment && err == nil {
			bases = append(bases, base)
		}
	}
	slices.Sort(bases)
	bases = slices.Compact(bases)
	for i, base := range slices.Backward(bases) {
		if !p.due(ctx, partition, fmt.Sprintf("1%s %020d", dir, math.MaxInt64-base)) {
			continue
		}
		for _, suffix := range suffixes {
			s := scan{page: p, like: p.finding(partition, dir, suffix)}
			if s.like.NeedsTombstone {
				s.log = log
			}
			next := kafkaproto.Offset(base)
			visit := s.visitor(ctx)
			err := segment.ScanFile(p.env.FS, path.Join(p.env.Dir, dir, fmt.Sprintf("%020d%s", base, segmentExt+suffix)), func(b batch.Batch, _ int64) error {
				err := visit(b)
				if err == nil {
					next = b.NextOffset()
				}
				return err
			})
			switch incomplete := err == nil || kafkaproto.IsCorrupt(err); {
			case incomplete && suffix == "" && s.log != nil && i == len(bases)-1:
				err = searchTail(log, next, visit)
			case incomplete && (suffix == segment.Cleaned || suffix == segment.Swap): // It is being written.
				err = nil
			}
			if err != nil && !errors.Is(err, fs.ErrNotExist) {
				return err
			}
		}
	}
	_, err = p.env.FS.Stat(path.Join(p.env.Dir, dir)) // A directory that was renamed meanwhile has not been searched.
	return err
}

// finding describes a value in a file of a directory.
func (p *page) finding(partition int32, dir, suffix string) ask.Finding {
	switch current := dir == fmt.Sprintf("%s-%d", p.topic.Name, partition); {
	case current && suffix != segment.Deleted:
		return p.compaction(partition, "segment", 1, p.settings.FileDeleteDelay)
	case current || strings.HasSuffix(dir, deletedDirSuffix):
		return ask.Finding{Partition: partition, Place: "deleted segment", WithinMs: p.settings.FileDeleteDelay.Milliseconds()}
	}
	return needsAction(partition, "directory "+dir, "it was set aside; remove it when you no longer need it")
}

// searchTail covers the appends after the end of the newest file, which the log may still buffer.
func searchTail(log *store.Log, from kafkaproto.Offset, visit func(batch.Batch) error) error {
	const readBytes = 1 << 20
	end := log.EndOffset()
	for from = max(from, log.LocalStart()); from < end; {
		r, err := log.Read(from, readBytes, end, true)
		if err != nil {
			return err
		}
		data := make([]byte, r.Len)
		err = r.ReadBatches(data)
		next := r.Next
		r.Release()

		for err == nil && len(data) > 0 {
			var b batch.Batch
			if b, err = batch.First(data); err == nil {
				err = visit(b)
				data = data[len(b):]
			}
		}
		if err != nil || next <= from {
			return err
		}
		from = next
	}
	return nil
}
