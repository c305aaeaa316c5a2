package group

import (
	"fmt"

	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/kafkaproto/batch"
	"github.com/sluicelog/sluice/log/store"
	"github.com/sluicelog/sluice/replica/transport"
)

// arrivals holds the batches received since the last flush. Most flushes have one, which needs no map.
type arrivals struct {
	key   entryKey
	first batch.Batch
	rest  map[entryKey]batch.Batch
	n     int // the calls of put that went to rest
}

func (a *arrivals) put(k entryKey, b batch.Batch) {
	if a.first == nil || k == a.key {
		a.key, a.first = k, b
		return
	}
	if a.n++; a.rest == nil {
		a.rest = make(map[entryKey]batch.Batch)
	}
	a.rest[k] = b
}

// get returns nil if the entry's batch has not arrived.
func (a *arrivals) get(k entryKey) batch.Batch {
	if a.first == nil || k == a.key {
		return a.first
	}
	return a.rest[k]
}

func (a *arrivals) reset() {
	if a.n > 0 {
		clear(a.rest)
	}
	a.first, a.n = nil, 0
}

// takePayload checks the batches of a message and keeps them until raft asks for them (P2).
func (g *Group) takePayload(m *transport.Message) error {
	// A received payload lies in memory: its buffer lives until the next Flush has returned.
	rest, received := m.Payload.(transport.Bytes)
	if !received && m.Payload != nil {
		parts, _, err := m.Payload.Load()
		if err != nil {
			return fmt.Errorf("payload for %s: %w", g.log.TP(), err)
		}
		if len(parts) > 1 {
			return fmt.Errorf("payload for %s comes in %d parts", g.log.TP(), len(parts))
		}
		if len(parts) == 1 {
			rest = parts[0]
		}
	}
	for i := range m.Raft.Entries {
		e := &m.Raft.Entries[i]
		ent, d, err := store.EntryOf(*e)
		if err != nil {
			return err
		}
		if ent.Kind != store.EntryData {
			continue
		}
		if uint32(len(rest)) < d.Size {
			return kafkaproto.Corruptf("entry %d of %s: %d bytes for a batch of %d", e.Index, g.log.TP(), len(rest), d.Size)
		}
		b, err := batch.First(rest[:d.Size])
		switch {
		case err != nil:
		case uint32(len(b)) != d.Size || b.BaseOffset() != d.Base || b.NextOffset() != d.Next() || uint64(b.LeaderEpoch()) != e.Term:
			err = kafkaproto.Corruptf("the batch is at offset %d with epoch %d, its entry says %d with %d",
				b.BaseOffset(), b.LeaderEpoch(), d.Base, e.Term)
		default:
			err = b.VerifyCRC()
		}
		if err != nil {
			return fmt.Errorf("entry %d of %s: %w", e.Index, g.log.TP(), err)
		}
		g.arrived.put(entryKey{e.Index, e.Term}, b)
		rest = rest[d.Size:]
	}
	if len(rest) > 0 {
		return kafkaproto.Corruptf("%d bytes after the batches of a message for %s", len(rest), g.log.TP())
	}
	return nil
}
