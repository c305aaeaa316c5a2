package erasure

import (
	"context"
	"fmt"
	"maps"
	"math"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/sluicelog/sluice/cmd/sluice/broker/features/objects/tiering"
	"github.com/sluicelog/sluice/cmd/sluice/broker/host"
	"github.com/sluicelog/sluice/controller/config"
	"github.com/sluicelog/sluice/controller/meta"
	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/kafkaproto/ask"
	"github.com/sluicelog/sluice/log/bucket"
)

const (
	// A page ends with the first file after pageTime, or after pageFindings.
	pageTime     = 5 * time.Second
	pageFindings = 1000
	// bufferBytes is what reading a file or a chunk of an object takes, besides its largest batch.
	bufferBytes = 4 << 20
	// unbounded stands for a value without a deadline.
	unbounded time.Duration = math.MaxInt64
)

// Feature has no background work.
var Feature = host.Feature{Name: "the search of files", Start: func(env *host.Env) host.Part { return &Files{env: env} }}

// Files searches the files of one broker.
type Files struct {
	host.Quiet
	env *host.Env
}

// Search is an authorized request.
type Search struct {
	*ask.FileQuery
	Topic kafkaproto.TopicID
	// Objects is nil without object storage.
	Objects  bucket.Store
	Uploader *tiering.Service
	// Lifecycle is nil unless the store can keep deleted data.
	Lifecycle bucket.Lifecycle
	// Administrator is true if the caller may search the objects of deleted topics.
	Administrator bool
	// MayDescribe reports whether an administrator may learn the name of a topic. It is nil for other callers.
	MayDescribe func(topic string) bool
	// Need is called with the search's total memory.
	Need func(bytes int) error
}

// page is the work on one request.
type page struct {
	Search
	env       *host.Env
	topic     *meta.Topic
	settings  *config.Topic
	keys      map[string]int
	newest    map[partitionKey]int // indexes of result.Newest
	began     time.Duration
	last      string // the cursor of the latest step
	result    ask.FileResult
	spellings spellings
	// hadObjects is true if this page has seen objects that may have had the topic's records.
	hadObjects bool
}

// Search returns one page of findings.
func (f *Files) Search(ctx context.Context, s Search) (*ask.FileResult, error) {
	p := page{Search: s, env: f.env, topic: f.env.Controller.Image().TopicByID(s.Topic), keys: make(map[string]int), began: f.env.Clock.Steady()}
	if p.topic == nil {
		return nil, kerr.UnknownTopicOrPartition
	}
	if len(s.Keys) > ask.MaxFileKeys {
		return nil, kafkaproto.Faultf(kerr.InvalidRequest, "the request has %d keys, and the limit is %d", len(s.Keys), ask.MaxFileKeys)
	}
	for i, key := range s.Keys {
		p.keys[string(key)] = i
	}
	if err := p.wantSpellings(); err != nil {
		return nil, err
	}
	p.newest = make(map[partitionKey]int)
	p.result.SetAside = true
	p.settings = p.topic.Settings(f.env.Config)
	p.result.Broker, p.result.Compacted = f.env.Peers.Self(), p.settings.Compact
	p.result.Deadline = p.settings.Compact && p.settings.MaxCompactionLag != unbounded
	search := p.searchDisk
	if s.Bucket {
		search = p.searchBucket
	}
	for _, partition := range slices.Sorted(maps.Keys(s.Ends)) {
		if partition < 0 || int(partition) >= len(p.topic.Partitions) {
			return nil, kafkaproto.Faultf(kerr.UnknownTopicOrPartition, "topic %s has no partition %d", p.topic.Name, partition)
		}
		if p.result.Next == "" && cursor(partition+1, "") > s.Next {
			search(ctx, partition)
		}
	}
	p.noteKeptData(ctx)
	return &p.result, ctx.Err()
}

func cursor(partition int32, step string) string { return fmt.Sprintf("%010d/%s", partition, step) }

// due reports whether a step belongs to this page. The steps of a partition must ascend.
func (p *page) due(ctx context.Context, partition int32, step string) bool {
	at := cursor(partition, step)
	if at <= p.Next || p.result.Next != "" || ctx.Err() != nil {
		return false
	}
	if p.last != "" && (p.env.Clock.Steady() > p.began+pageTime || len(p.result.Findings)+len(p.result.Newest) >= pageFindings) {
		p.result.Next = p.last
		return false
	}
	p.last = at
	return true
}

func (p *page) add(f ask.Finding) {
	if !slices.Contains(p.result.Findings, f) {
		p.result.Findings = append(p.result.Findings, f)
	}
}

// doubt records a place that may have a value of any key (E1).
func (p *page) doubt(partition int32, place, note string) {
	p.add(ask.Finding{Partition: partition, Key: -1, Place: place, WithinMs: -1, Note: note})
}

// needsAction returns a finding that only the operator can clear. Its Key is -1 until a value is found.
func needsAction(partition int32, place, remedy string) ask.Finding {
	return ask.Finding{Partition: partition, Key: -1, Place: place, WithinMs: -1, Note: remedy, NeedsAction: true}
}

// compaction returns a finding that goes with the given number of compactions, and a further delay.
func (p *page) compaction(partition int32, place string, passes int64, delay time.Duration) ask.Finding {
	f := ask.Finding{Partition: partition, Place: place, WithinMs: -1}
	switch cleaner := p.env.Config.Broker().Cleaner; {
	case !cleaner.Enabled:
		f = needsAction(partition, place, "log.cleaner.enable is false")
	case p.env.Gate.Unconfirmed():
		f = needsAction(partition, place, "the settings are unconfirmed; run sluice cluster confirm-settings")
	case p.settings.CleanupSuspended:
		f = needsAction(partition, place, "compaction is suspended; set "+config.CleanupSuspendedKey+"=false")
	case p.settings.DeletionDelayed:
		f = needsAction(partition, place, "a removed setting delays deletions; see sluice cluster health")
	case p.result.Deadline:
		f.WithinMs = passes*(p.settings.MaxCompactionLag.Milliseconds()+cleaner.Backoff.Milliseconds()) + delay.Milliseconds()
	}
	f.NeedsTombstone = true
	return f
}
