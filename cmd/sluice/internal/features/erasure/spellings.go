package erasure

import (
	"fmt"

	"github.com/sluicelog/sluice/cmd/sluice/internal/features/registry/format"
	"github.com/sluicelog/sluice/kafkaproto/batch"
)

const (
	// maxSpellings bounds the findings of a page for other spellings.
	maxSpellings = pageFindings
	// maxShownKey bounds the stored bytes in a finding.
	maxShownKey = 1 << 10
)

// schemaName is the schema that a key names.
type schemaName struct {
	id   int32
	guid format.GUID
}

// spellings finds the stored keys that have the JSON value of a requested key, but other bytes (E5).
type spellings struct {
	normalizer format.Normalizer
	// wanted has the index of a requested text, by its schema and its normalized value.
	wanted   map[schemaName]map[string]int
	reported map[string]bool
}

// wantSpellings selects the keys to compare by value. A client that is given a text with a JSON Schema requests the text
// both as it is and after the schema's prefix. It does so for no other format, and not for a key that is given as bytes.
func (p *page) wantSpellings() error {
	p.spellings.wanted = make(map[schemaName]map[string]int)
	p.spellings.reported = make(map[string]bool)
	for _, key := range p.Keys {
		frame, err := format.ParseFrame(key, nil)
		text, paired := p.keys[string(frame.Body)]
		if err != nil || !paired {
			continue
		}
		if err := p.Need(format.NormalizerByteCost * len(key)); err != nil {
			return err
		}

		value, ok := p.spellings.normalizer.Normalize(frame.Body)
		if !ok {
			continue
		}
		schema := schemaName{id: frame.ID, guid: frame.GUID}
		if p.spellings.wanted[schema] == nil {
			p.spellings.wanted[schema] = make(map[string]int)
		}
		p.spellings.wanted[schema][string(value)] = text
	}
	return nil
}

// noteSpelling examines a value whose key has none of the requested bytes.
func (s *scan) noteSpelling(b batch.Batch, r *batch.Record) error {
	p := s.page
	if len(p.spellings.wanted) == 0 || len(p.spellings.reported) == maxSpellings {
		return nil
	}
	frame, err := format.ParseFrame(r.Key, keyHeader(r))
	wanted := p.spellings.wanted[schemaName{id: frame.ID, guid: frame.GUID}]
	if named := err == nil && wanted != nil; !named {
		return nil
	}
	if err := p.Need(bufferBytes + len(b) + format.NormalizerByteCost*len(frame.Body)); err != nil {
		return err
	}

	value, ok := p.spellings.normalizer.Normalize(frame.Body)
	key, equal := wanted[string(value)]
	if !ok || !equal {
		return nil
	}

	f := s.like
	f.Key = key
	if f.NeedsTombstone { // A tombstone for the requested bytes would not remove this value.
		remedy := "a long key has the same JSON value; erase it with --key-format hex"
		if len(r.Key) <= maxShownKey { // Clients read the bytes from this text.
			remedy = fmt.Sprintf("the key is stored in another spelling; erase it with --key-format hex %x", r.Key)
		}
		f = needsAction(f.Partition, f.Place, remedy)
		f.Key = key
	}
	if at := fmt.Sprint(f); !p.spellings.reported[at] {
		p.spellings.reported[at] = true
		p.add(f)
	}
	if len(p.spellings.reported) == maxSpellings {
		p.add(needsAction(f.Partition, f.Place, "the keys have too many spellings; name fewer keys"))
	}
	return nil
}
