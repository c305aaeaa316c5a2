package erasure

import (
	"encoding/hex"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/kafkaproto/ask"
	"github.com/sluicelog/sluice/kafkaproto/batch"
	"github.com/sluicelog/sluice/log/schema/format"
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
	schemas    map[schemaName]bool
	// wanted has the index of a requested text, by its normalized value.
	wanted   map[string]int
	reported map[ask.Finding]bool
}

// wantSpellings selects the keys to compare by value.
func (p *page) wantSpellings() error {
	if len(p.Texts) > len(p.Keys) {
		return kafkaproto.Faultf(kerr.InvalidRequest, "the query has %d texts, but only %d keys", len(p.Texts), len(p.Keys))
	}

	p.spellings.schemas = make(map[schemaName]bool)
	for _, schema := range p.JSONSchemas {
		p.spellings.schemas[schemaName{id: schema.ID, guid: schema.GUID}] = true
	}

	p.spellings.wanted = make(map[string]int)
	p.spellings.reported = make(map[ask.Finding]bool)
	for _, text := range p.Texts {
		if text < 0 || text >= len(p.Keys) {
			return kafkaproto.Faultf(kerr.InvalidRequest, "text %d is not an index of the %d keys", text, len(p.Keys))
		}
		if err := p.Need(format.NormalizerByteCost * len(p.Keys[text])); err != nil {
			return err
		}
		if value, ok := p.spellings.normalizer.Normalize(p.Keys[text]); ok {
			p.spellings.wanted[string(value)] = text
		}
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
	if isJSON := err == nil && p.spellings.schemas[schemaName{id: frame.ID, guid: frame.GUID}]; !isJSON {
		return nil
	}
	if err := p.Need(bufferBytes + len(b) + format.NormalizerByteCost*len(frame.Body)); err != nil {
		return err
	}

	value, ok := p.spellings.normalizer.Normalize(frame.Body)
	key, equal := p.spellings.wanted[string(value)]
	if !ok || !equal {
		return nil
	}

	f := s.like
	if f.NeedsTombstone { // A tombstone for the requested bytes would not remove this value.
		f = spellingFinding(f, r.Key)
	}
	f.Key = key
	if !p.spellings.reported[f] {
		p.spellings.reported[f] = true
		p.add(f)
	}

	if len(p.spellings.reported) == maxSpellings {
		full := needsAction(f.Partition, f.Place, "the keys have too many spellings; name fewer keys")
		full.OmitsSpellings = true
		p.add(full)
	}
	return nil
}

// spellingFinding names a stored key in the place of another finding.
func spellingFinding(like ask.Finding, stored []byte) ask.Finding {
	f := needsAction(like.Partition, like.Place, "the key is stored in another spelling; erase it with --key-format hex")
	if len(stored) > maxShownKey {
		f.OmitsSpellings = true
	} else {
		f.Spelling = hex.EncodeToString(stored)
	}
	return f
}
