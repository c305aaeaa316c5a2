package clienthistory

import (
	"log/slog"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/sluicelog/sluice/cmd/sluice/calls/uses"
	"github.com/sluicelog/sluice/controller/acl"
	"github.com/sluicelog/sluice/controller/meta"
	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/kafkaproto/clock"
	"github.com/sluicelog/sluice/kafkaproto/task"
	"github.com/sluicelog/sluice/log/vfs"
)

const (
	// MaxBytes is the largest memory limit. It holds more than 100,000 rows.
	MaxBytes = 32 << 20

	// The estimated memory of a row and of a client, without their texts.
	rowBytes    = 224
	clientBytes = 768

	maxTextBytes = 200  // of a client id, a library and its version
	maxNameBytes = 1024 // of a resource

	rateSlotMs = 10_000
)

// Options configure a Recorder.
type Options struct {
	Clock  clock.Clock
	Logger *slog.Logger
	FS     vfs.FS
	Dir    string
	Image  func() *meta.Image
	// Followed returns the topic that this broker's settings make the schema registry follow, or "". It may be nil.
	Followed func() string
	// LimitBytes bounds the memory of the rows.
	LimitBytes int64
	// Run identifies this start of the broker, and PreviousRun the one before, of whatever release. Zero means unknown.
	Run, PreviousRun uint64
}

// Recorder is the client history of one broker. It is safe for concurrent use. A nil Recorder records nothing.
type Recorder struct {
	o       Options
	tasks   *task.Group
	opened  time.Duration // the steady clock at running time 0; what the file holds has negative times
	wallMs  atomic.Int64  // the wall time at running time 0, as of the last tick
	changed atomic.Bool   // since the last save
	weight  atomic.Int64  // the estimated memory of the rows that have a principal
	saves   saves

	querying sync.Mutex
	folding  sync.Mutex

	mu       sync.Mutex
	clients  map[uses.Client]*client
	crowds   crowds
	coverage coverage
}

// client holds the rows of a Client. Adding or removing one also needs Recorder.mu.
type client struct {
	uses.Client
	mu   sync.Mutex
	rows map[uses.Access]*row
	last *row // saves a lookup; may be nil
}

type row struct {
	uses.Access
	client          *client
	firstMs, lastMs int64 // wall times
	at              int64 // the running time of the last request
	bytes           int64
	recent          [2]int64 // the bytes in the rate slot of at, and in the one before
}

// Cache remembers the client of a connection, so that its requests take no shared lock. The zero value is ready.
type Cache struct{ client atomic.Pointer[client] }

// now returns the running time in milliseconds.
func (r *Recorder) now() int64 { return (r.o.Clock.Steady() - r.opened).Milliseconds() }

func clip(text string) string { return text[:min(len(text), maxTextBytes)] }

// Note records an access. It copies the texts that it keeps, and allocates only for a new row. The cache may be nil.
// A client without a listener is the broker itself, and is not recorded.
func (r *Recorder) Note(cache *Cache, who *uses.Client, what uses.Access, bytes int64) {
	if r == nil || who.Listener == "" {
		return
	}
	who.ClientID = clip(who.ClientID)
	who.Software = clip(who.Software)
	who.Version = clip(who.Version)
	who.Anonymous = who.Principal.String() == uses.AnonymousPrincipal
	if len(what.Resource.Name) > maxNameBytes {
		what = unnamed(what)
	}

	now := r.now()
	if cache != nil {
		if c := cache.client.Load(); c != nil && c.Client == *who && r.repeat(c, &what, now, bytes) {
			return
		}
	}

	c := r.record(*who, what, now, bytes)
	if cache != nil && c.Client == *who {
		cache.client.Store(c)
	}
	r.foldIfFull()
}

// record updates or adds a row, and returns the client that has it.
func (r *Recorder) record(who uses.Client, what uses.Access, now, bytes int64) *client {
	r.mu.Lock()
	defer r.mu.Unlock()
	if c := r.clients[who]; c != nil && r.repeat(c, &what, now, bytes) {
		return c
	}

	who, what = r.crowds.keyOf(who, what, now)
	c := r.clientOf(who)
	if !r.repeat(c, &what, now, bytes) {
		wall := r.wallMs.Load() + now
		what.Resource.Name = strings.Clone(what.Resource.Name)
		r.add(c, &row{Access: what, firstMs: wall, lastMs: wall, at: now, bytes: bytes, recent: [2]int64{bytes}})
		r.changed.Store(true)
	}
	return c
}

// repeat updates a row, and reports whether the client has it.
func (r *Recorder) repeat(c *client, what *uses.Access, now, bytes int64) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.last == nil || c.last.Access != *what {
		c.last = c.rows[*what]
	}
	row := c.last
	if row == nil {
		return false
	}

	row.advance(now)
	row.lastMs = r.wallMs.Load() + now
	row.bytes += bytes
	row.recent[0] += bytes
	if !r.changed.Load() {
		r.changed.Store(true)
	}
	return true
}

func (r *row) advance(now int64) {
	if now > r.at {
		r.recent = r.recentAt(now)
		r.at = now
	}
}

func (r *row) recentAt(now int64) [2]int64 {
	switch slots := now/rateSlotMs - r.at/rateSlotMs; {
	case slots <= 0:
		return r.recent
	case slots == 1:
		return [2]int64{0, r.recent[0]}
	}
	return [2]int64{}
}

// clientOf finds or adds a client. The caller holds mu, and adds a row to a new client.
func (r *Recorder) clientOf(who uses.Client) *client {
	c := r.clients[who]
	if c == nil {
		who.ClientID = strings.Clone(who.ClientID)
		who.Software = strings.Clone(who.Software)
		who.Version = strings.Clone(who.Version)
		c = &client{Client: who, rows: make(map[uses.Access]*row)}
		r.clients[who] = c
		r.weight.Add(c.weight())
	}
	return c
}

// add gives a client a row, or adds it to the row that has the same access. The caller holds mu.
func (r *Recorder) add(c *client, added *row) {
	c.mu.Lock()
	defer c.mu.Unlock()
	sum := c.rows[added.Access]
	if sum == nil {
		added.client = c
		c.rows[added.Access] = added
		r.weight.Add(added.weight())
		return
	}

	sum.advance(added.at)
	added.advance(sum.at)
	sum.firstMs = min(sum.firstMs, added.firstMs)
	sum.lastMs = max(sum.lastMs, added.lastMs)
	sum.bytes += added.bytes
	sum.recent[0] += added.recent[0]
	sum.recent[1] += added.recent[1]
}

// remove takes a row from its client. The caller holds mu and the client's lock.
func (r *Recorder) remove(row *row) {
	c := row.client
	delete(c.rows, row.Access)
	c.last = nil
	r.weight.Add(-row.weight())
	if len(c.rows) == 0 {
		delete(r.clients, c.Client)
		c.rows = nil // A Cache can keep the client.
		r.weight.Add(-c.weight())
	}
}

// each visits every row, with mu and the lock of its client held.
func (r *Recorder) each(visit func(*row)) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, c := range r.clients {
		c.mu.Lock()
		for _, row := range c.rows {
			visit(row)
		}
		c.mu.Unlock()
	}
}

func (c *client) weight() int64 {
	p := c.Principal
	if p.IsZero() {
		return 0
	}
	return int64(clientBytes + len(p.String()) + p.Groups().Size() + len(p.Aliases()) + len(c.ClientID) + len(c.Software) + len(c.Version))
}

func (r *row) weight() int64 {
	if r.client.Principal.IsZero() { // The number of topics bounds these rows.
		return 0
	}
	return int64(rowBytes + len(r.Resource.Name))
}

// Read returns the access of a client that reads the records of a topic.
func Read(topic string, id kafkaproto.TopicID) uses.Access {
	return uses.Access{Operation: acl.Read, Resource: acl.Topic(topic), TopicID: id}
}
