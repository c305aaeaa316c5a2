package mirror

import (
	"cmp"
	"slices"
	"sync"
	"time"

	"github.com/sluicelog/sluice/kafkaproto/memory"
)

const (
	// windowRoundTrips is how long a response should take. The next offset is known only at the end of a response, so
	// the connection then idles for one round trip.
	windowRoundTrips = 20
	// maxResponseTime keeps a response on a slow link far below the client's read timeout of 10 s.
	maxResponseTime = 2 * time.Second
	// maxWindowBytes is just above the default fetch.max.bytes, which limits a source's responses.
	maxWindowBytes = 64 << 20
	// maxGrowth is how many times a request may exceed a response that was written. A small one fits into the windows of
	// admission, and so shows no rate.
	maxGrowth = 16
	// firstWritable bounds the requests that precede the first large write. With less, a distant copy would start slower.
	firstWritable = 24 << 20
)

// window sizes the requests of one fetcher by the rate of its last response, and by that of its writes.
type window struct {
	rate float64 // bytes per second
	// writable is how many bytes the fetcher can write in maxResponseTime. All its partitions wait for that.
	writable int64
}

// want returns the bytes that fill a link. A near source gets usual, and a slow or idle one less.
func (w *window) want(usual int64, roundTrip time.Duration) int64 {
	filling := max(usual, int64(w.rate*windowRoundTrips*roundTrip.Seconds()))
	timely := int64(w.rate * maxResponseTime.Seconds())
	return max(min(filling, timely, w.writable, maxWindowBytes), partitionBytes)
}

func (w *window) observe(bytes int, took time.Duration) {
	w.rate = float64(bytes) / max(took, time.Microsecond).Seconds()
}

// observeWrites takes the time that the appends of a response took. Only a long time lowers the limit.
func (w *window) observeWrites(bytes int, took time.Duration) {
	writable := int64(float64(bytes) * min(maxResponseTime.Seconds()/max(took, time.Microsecond).Seconds(), maxGrowth))
	if writable > w.writable || took > maxResponseTime/2 {
		w.writable = writable
	}
}

// windowPool limits what the fetchers of all mirrors on a broker request beyond their usual sizes.
type windowPool struct {
	mu     sync.Mutex
	claims map[*window]claim
}

type claim struct{ wanted, granted int64 }

// grant replaces the claim of a window, and returns how much of it the window may use. It never waits. If the pool is
// short, each window gets the same fraction once the others have renewed their claims. A claim of 0 releases the window.
func (p *windowPool) grant(w *window, wanted int64) int64 {
	p.mu.Lock()
	defer p.mu.Unlock()
	delete(p.claims, w)
	if wanted <= 0 {
		return 0
	}

	// A fetcher holds up to two responses, so the pool takes at most 1/16 of the memory.
	capacity := min(memory.Limit()/32, 4*maxWindowBytes)
	total := wanted
	free := capacity
	for _, other := range p.claims {
		total += other.wanted
		free -= other.granted
	}

	granted := max(min(wanted, wanted*capacity/total, free), 0)
	if p.claims == nil {
		p.claims = make(map[*window]claim)
	}
	p.claims[w] = claim{wanted: wanted, granted: granted}
	return granted
}

// turn is the last response that had records for a partition.
type turn struct {
	round, bytes int
	// behind means that the source had more records than the last response brought.
	behind bool
}

// orderByTurn puts first the tasks that have waited longest, and then those that took least. The source fills a response
// in request order, and only the first batch may exceed the limits. So busy partitions get what the others leave.
func orderByTurn(tasks []*task) {
	slices.SortStableFunc(tasks, func(a, b *task) int {
		return cmp.Or(cmp.Compare(a.turn.round, b.turn.round), cmp.Compare(a.turn.bytes, b.turn.bytes))
	})
}

// partitionLimit divides a budget among the partitions that are behind.
func partitionLimit(tasks []*task, budget int32) int32 {
	var behind int32
	for _, t := range tasks {
		if t.turn.behind {
			behind++
		}
	}
	return max(partitionBytes, budget/max(behind, 1))
}
