package view

import (
	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/log/keyindex"
	"github.com/sluicelog/sluice/log/segment"
	"github.com/sluicelog/sluice/log/selector"
)

// need is a selector.Need in the words of the key index.
type need struct {
	field  keyindex.Field
	values [][]byte
}

func needsOf(f *selector.Filter) []need {
	var all []need
	for _, n := range f.Needs() {
		if field, err := keyindex.ParseField(n.IndexKey()); err == nil {
			all = append(all, need{field, n.Values})
		}
	}
	return all
}

// mostHolding is how many batches of a segment may hold a value before it is no rare one.
const mostHolding = 4096

// headerCost is charged for each batch header that an index lookup reads: one page.
const headerCost = 4 << 10

// plan asks the key indexes about records that nobody has looked through yet, from off on. What no index names is
// known to hold no match then. It reports whether there was something to ask, or the load of an index to wait for.
func (p *Partition) plan(off, until kafkaproto.Offset, budget *Budget) (bool, *segment.PendingError) {
	if until-off < p.set.planFrom {
		return false, nil
	}
	p.mu.Lock()
	at, _, _ := p.mu.asked.next(off)
	p.mu.Unlock()
	if at > off {
		return false, nil
	}
	for _, n := range p.needs {
		batches, to, known, pending := p.log.Candidates(n.field, n.values, off, mostHolding)
		if pending != nil {
			return false, pending
		}
		to = min(to, until)
		if to <= off {
			continue
		}
		p.mu.Lock()
		if known {
			at := off
			for _, b := range batches {
				p.mu.memo.learn(at, min(b.From, to), nil)
				at = max(at, b.To)
			}
			p.mu.memo.learn(at, to, nil)
			p.learnedLocked(to)
		}
		if len(p.mu.asked.spans) >= maxHidden {
			p.mu.asked = memo{}
		}
		p.mu.asked.learn(off, to, nil)
		p.mu.Unlock()
		if known {
			budget.spend(len(batches) * headerCost)
			return true, nil
		}
	}
	return false, nil
}
