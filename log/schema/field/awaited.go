package field

import (
	"fmt"
	"maps"
	"sync"
	"time"

	"github.com/sluicelog/sluice/kafkaproto/clock"
	"github.com/sluicelog/sluice/log/schema/format"
	"github.com/sluicelog/sluice/log/selector"
)

const (
	// maxAwaited bounds the topics that a note names.
	maxAwaited = 10
	// awaitedFor is how long a note outlasts the last attempt to read a record.
	awaitedFor = 5 * time.Minute
)

// Resolver is a broker's source of schemas. It remembers the schemas that readers are waiting for.
type Resolver struct {
	source func(topic string, ref Ref) (*format.Schema, error)
	clock  clock.Clock

	mu      sync.Mutex
	awaited map[string]awaited // by topic
}

type awaited struct {
	ref  Ref
	seen time.Time
}

// NewResolver returns a resolver that looks schemas up in source.
func NewResolver(source func(topic string, ref Ref) (*format.Schema, error), c clock.Clock) *Resolver {
	return &Resolver{source: source, clock: c, awaited: make(map[string]awaited)}
}

// For returns the schemas for the records of a topic.
func (r *Resolver) For(topic string) selector.Schemas {
	return Source(func(ref Ref) (*format.Schema, error) {
		schema, err := r.source(topic, ref)
		if err != nil {
			r.await(topic, ref)
		}
		return schema, err
	})
}

func (r *Resolver) await(topic string, ref Ref) {
	r.mu.Lock()
	defer r.mu.Unlock()
	now := r.clock.Now()
	r.expire(now)
	if _, listed := r.awaited[topic]; listed || len(r.awaited) < maxAwaited {
		r.awaited[topic] = awaited{ref, now}
	}
}

func (r *Resolver) expire(now time.Time) {
	maps.DeleteFunc(r.awaited, func(_ string, a awaited) bool { return now.Sub(a.seen) > awaitedFor })
}

// Remedy ends the wait for a missing schema.
const Remedy = "import the schema with its id, or give up these records, and a queue's unfinished jobs before them, by moving the readers past them"

// Missing describes, by topic, the schemas that readers have recently needed and that are still unavailable.
func (r *Resolver) Missing() map[string]string {
	r.mu.Lock()
	r.expire(r.clock.Now())
	all := maps.Clone(r.awaited)
	r.mu.Unlock()
	missing := make(map[string]string)
	for topic, a := range all {
		if _, err := r.source(topic, a.ref); err != nil {
			missing[topic] = fmt.Sprintf("schema %v: %v", a.ref, err)
		}
	}
	return missing
}
