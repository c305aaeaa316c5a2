package registry

import (
	"context"
	"errors"
	"net/http"

	"github.com/sluicelog/sluice/cmd/sluice/broker/features/registry/catalog"
	"github.com/sluicelog/sluice/cmd/sluice/broker/features/registry/rules"
	"github.com/sluicelog/sluice/controller/meta"
	"github.com/sluicelog/sluice/kafkaproto/feature"
	"github.com/sluicelog/sluice/kafkaproto/memory"
	"github.com/sluicelog/sluice/log/schema/format"
)

const (
	// largeText is the size from which a body is decoded within memory.Parsing.
	largeText = 16 << 10
	// maxBodyValues limits the JSON values of a body, each of which can take 200 bytes when it is decoded.
	maxBodyValues = 100_000
	// leastWork covers the values that a compatibility check validates. It also bounds the attempts that run at once.
	leastWork = 4 << 20
	// A response takes encodedCopies of a schema's text, whose every byte may need an escape, and decodedCopies of
	// metadata, rules and configurations. Up to freeResponse it is not charged before it is built.
	encodedCopies, decodedCopies, freeResponse = 8, 64, 128 << 10
)

var (
	errOverworked = rules.Errorf(rules.TimedOut, "The schemas were not parsed and compared within %v: repeat the request, delete old "+
		"versions, or use a compatibility level that is not transitive.", requestTimeout)
	errNoMemory = rules.Errorf(http.StatusServiceUnavailable, "%v", memory.ErrFull)
	errOutgrown = errors.New("the attempt needs more memory than it has reserved")
)

// work holds memory for the parsing of one attempt. A small request can cause much of it, through references and earlier
// versions. An attempt that outgrows its reservation starts again, so that it never waits while it keeps a parsed schema.
type work struct {
	ctx      context.Context
	schemas  *meta.Schemas
	reserved memory.Reservation
	size     int // that reserved was asked for
	first    int // the cost of the first schema, which the attempt keeps
	wanted   int
	err      error
}

// admit covers a definition, and its comparison with the first one.
func (w *work) admit(d *meta.Schema) error {
	cost, err := catalog.Cost(w.schemas, d)
	if err != nil {
		w.err = rules.Errorf(rules.TooLarge, "%v", err)
	}
	cost += decodedCopies * (len(d.Metadata) + len(d.RuleSet))
	need := w.first + cost + format.CheckCost(w.first, cost)
	if w.first == 0 {
		w.first = cost
	}
	return w.cover(need)
}

func (w *work) cover(need int) error {
	switch {
	case w.err != nil:
	case w.ctx.Err() != nil:
		w.err = errOverworked
	case w.size >= min(need, memory.MaxDecoded()): // A reservation counts as no more than that.
	case w.size > 0:
		w.wanted, w.err = need, errOutgrown
	default:
		var err error
		w.size = leastWork + 2*need // An earlier version is usually about as large.
		if w.reserved, err = memory.Parsing.ReserveContext(w.ctx, w.size); err != nil {
			w.err = errOverworked
		}
	}
	return w.err
}

// handle calls the route's handler on the current image.
func (r *Registry) handle(ctx context.Context, c *call) (outcome, error) {
	wanted := 0
	if len(c.body) >= largeText {
		wanted = format.ParseCost(format.Avro, string(c.body), nil)
	}
	for {
		c.image = r.o.Image()
		w := &work{ctx: ctx, schemas: c.image.Schemas()}
		c.State = rules.State{Schemas: w.schemas, Compile: r.o.Catalog.Covered, Admit: w.admit, Following: r.o.Following(c.image)}
		c.ByMeaning = c.image.FeatureLevel() >= feature.Level8
		var out outcome
		var err error
		if c.coverSubject() && w.cover(wanted) == nil {
			out, err = c.route.handle(c)
		}
		w.reserved.Release()
		c.Compile, c.Admit = r.o.Catalog.For(ctx), nil
		switch {
		case c.response.full:
			return outcome{}, errNoMemory
		case w.err == nil:
			return out, err
		case !errors.Is(w.err, errOutgrown): // The rules took a schema that was not admitted for one that cannot be parsed.
			return outcome{}, w.err
		}
		wanted = w.wanted
	}
}

// response is what a request holds of memory.HTTP for the largest stored entry that it has read.
type response struct {
	covered int
	full    bool
}

// coverBytes waits for n bytes. The response to a change is never dropped, because the client could not ask for it again.
func (c *call) coverBytes(n int) bool {
	if r, ctx := &c.response, c.http.Context(); n > max(r.covered, freeResponse) && !r.full && !c.submitted {
		if r.full = memory.HoldFrom(ctx).Wait(ctx, n-r.covered) != nil; !r.full {
			r.covered = n
		}
	}
	return !c.response.full
}

// cover reports whether there is memory to put a definition into the response. Otherwise the request fails.
func (c *call) cover(d *meta.Schema) bool {
	return c.coverBytes(encodedCopies*len(d.Text) + decodedCopies*(len(d.Metadata)+len(d.RuleSet)))
}

// coverSubject covers what any handler may decode for the request's subject.
func (c *call) coverSubject() bool {
	context, _ := rules.Split(c.subject)
	n := len(c.Schemas.Settings(c.subject).Config) + len(c.Schemas.Settings(rules.Qualify(context, "")).Config)
	if latest, ok := c.Schemas.Latest(c.subject); ok {
		d := c.Definition(latest)
		n += len(d.Metadata) + len(d.RuleSet)
	}
	return c.coverBytes(decodedCopies * n)
}

// Entry is State.Entry within the memory budget.
func (c *call) Entry(v meta.SubjectVersion) rules.Entry {
	if !c.cover(c.Definition(v)) {
		return rules.Entry{}
	}
	return c.State.Entry(v)
}

// takeTurn makes the changes to one subject run one after the other, so that they do not conflict at the controller.
func (r *Registry) takeTurn(ctx context.Context, subject string) (done func(), err error) {
	for mine := make(chan struct{}); ; {
		other, taken := r.writing.LoadOrStore(subject, mine)
		if !taken {
			return func() {
				r.writing.Delete(subject)
				close(mine)
			}, nil
		}
		select {
		case <-other.(chan struct{}):
		case <-ctx.Done():
			return nil, ctx.Err()
		}
	}
}

// countValues estimates the values of a JSON text by the commas outside its strings.
func countValues(text []byte) (n int) {
	quoted := false
	for i := 0; i < len(text); i++ {
		switch c := text[i]; {
		case c == '\\':
			i++
		case c == '"':
			quoted = !quoted
		case c == ',' && !quoted:
			n++
		}
	}
	return n + 1
}
