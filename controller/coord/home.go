package coord

import (
	"fmt"
	"log/slog"
	"sync"
	"unicode/utf16"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/sluicelog/sluice/kafkaproto"
)

// PartitionOf is the partition of a coordinator's topic that keeps an id (of a group, or transactional),
// as Kafka chooses it: Java's hash of the id's UTF-16 units, without its sign.
func PartitionOf(id string, partitions int32) int32 {
	var h int32
	for _, u := range utf16.Encode([]rune(id)) {
		h = 31*h + int32(u)
	}
	if h == -1<<31 {
		h = 0 // it has no positive counterpart
	}
	return max(h, -h) % partitions
}

// HomeOptions is what a Home is made of.
type HomeOptions struct {
	Topic string
	// Partitions is how many the topic has; 0: it is not there.
	Partitions func() int32
	// Ensure creates the topic and returns when its partitions can be opened. It may block: it is called on
	// a goroutine of the Home's, once at a time; on the caller's when Inline.
	Ensure func() error
	Inline bool
	Logger *slog.Logger
}

// Home is the internal topic of a coordinator, made when it is needed first. Its one goroutine is waited
// for by Close.
type Home struct {
	o  HomeOptions
	wg sync.WaitGroup

	mu struct {
		sync.Mutex
		creating bool
		closed   bool
		waiting  []func(error)
	}
}

// NewHome makes a Home; the topic is left alone until somebody needs it.
func NewHome(o HomeOptions) *Home { return &Home{o: o} }

// Ready calls done when the topic exists, creating it if need be; an error carries
// COORDINATOR_NOT_AVAILABLE, or NOT_COORDINATOR when the broker is stopping.
func (h *Home) Ready(done func(error)) {
	if h.o.Partitions() > 0 {
		done(nil)
		return
	}
	h.mu.Lock()
	if h.mu.closed {
		h.mu.Unlock()
		done(h.closing())
		return
	}
	h.mu.waiting = append(h.mu.waiting, done)
	begin := !h.mu.creating
	h.mu.creating = true
	if begin && !h.o.Inline {
		h.wg.Go(h.create)
		begin = false
	}
	h.mu.Unlock()
	if begin {
		h.create()
	}
}

// At gives the partition of an id to a function, once the topic exists.
func (h *Home) At(id string, then func(partition int32, err error)) {
	h.Ready(func(err error) {
		n := h.o.Partitions()
		switch {
		case err != nil:
			then(-1, err)
		case n == 0:
			then(-1, kafkaproto.Faultf(kerr.CoordinatorNotAvailable, "%s was deleted", h.o.Topic))
		default:
			then(PartitionOf(id, n), nil)
		}
	})
}

// create makes the topic and tells who waits for it.
func (h *Home) create() {
	err := h.o.Ensure()
	if err == nil && h.o.Partitions() == 0 {
		err = fmt.Errorf("%s is not in the metadata after its creation", h.o.Topic)
	}
	if err != nil {
		h.o.Logger.Warn("failed to create an internal topic; its coordinator is unavailable; the next request tries again",
			"topic", h.o.Topic, "error", err)
		err = kafkaproto.Faultf(kerr.CoordinatorNotAvailable, "%s cannot be created: %v", h.o.Topic, err)
	}
	h.mu.Lock()
	waiting := h.mu.waiting
	h.mu.waiting, h.mu.creating = nil, false
	h.mu.Unlock()
	for _, done := range waiting {
		done(err)
	}
}

// closing tells clients to look for the coordinator elsewhere.
func (h *Home) closing() error {
	return kafkaproto.Faultf(kerr.NotCoordinator, "the coordinator of %s is shutting down", h.o.Topic)
}

// Close refuses who waits. Wait follows when nobody uses what Ensure needs any more.
func (h *Home) Close() {
	h.mu.Lock()
	h.mu.closed = true
	waiting := h.mu.waiting
	h.mu.waiting = nil
	h.mu.Unlock()
	for _, done := range waiting {
		done(h.closing())
	}
}

// Wait waits for a creation that is under way.
func (h *Home) Wait() { h.wg.Wait() }
