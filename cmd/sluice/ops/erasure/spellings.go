package erasure

import (
	"bytes"
	"encoding/hex"
	"encoding/json"
	"slices"

	"github.com/sluicelog/sluice/cmd/sluice/ops"
	"github.com/sluicelog/sluice/kafkaproto/ask"
	"github.com/sluicelog/sluice/log/schema/format"
)

// jsonSchemas returns the schemas under which the keys may be stored in spellings that only the files show.
func (k *Keys) jsonSchemas() []ask.KeySchema {
	if k == nil || k.mapper == nil || !slices.ContainsFunc(k.named, json.Valid) {
		return nil
	}
	return k.mapper.JSONSchemas()
}

// byValue reports whether a search that compares only bytes could miss a key.
func (k *Keys) byValue() bool { return len(k.jsonSchemas()) > 0 && k.mapper.SawSchemas() }

// compareByValue makes a query find the other spellings of its keys.
func (k *Keys) compareByValue(q *ask.FileQuery) {
	q.Texts = nil
	q.JSONSchemas = k.jsonSchemas()
	if len(q.JSONSchemas) == 0 {
		return
	}

	for i, form := range q.Keys {
		if slices.ContainsFunc(k.named, func(text []byte) bool { return bytes.Equal(text, form) }) {
			q.Texts = append(q.Texts, i)
		}
	}
}

// learnSpelling reports whether a finding names another spelling of a key. That is a form from the next expand on.
func (k *Keys) learnSpelling(f ask.Finding) bool {
	stored, err := hex.DecodeString(f.Spelling)
	if len(stored) == 0 || err != nil || f.Key < 0 {
		return false
	}

	owner := k.owners[f.Key]
	if !k.isSpelling(owner, stored) {
		k.spellings[owner] = append(k.spellings[owner], stored)
	}
	if frame, err := format.ParseFrame(stored, nil); err == nil { // checkTypes knows a type by this form.
		prefix := bytes.TrimSuffix(stored, frame.Body)
		k.found[string(prefix)+string(k.named[owner])] = true
	}
	return true
}

func (k *Keys) isSpelling(owner int, form []byte) bool {
	return slices.ContainsFunc(k.spellings[owner], func(other []byte) bool { return bytes.Equal(other, form) })
}

// checkSpellings fails if the survey may have missed a spelling that needs a tombstone. The partitions of unled otherwise
// rely on lookups, which compare bytes.
func (s *survey) checkSpellings(unled []int32) error {
	for _, v := range s.sightings {
		failed := v.Key < 0 && v.WithinMs < 0 && !v.NeedsAction
		needed := v.broker == noBroker || v.broker == s.layout.topic.Partitions[v.Partition].Leader
		if v.OmitsSpellings || (failed && needed && slices.Contains(unled, v.Partition)) {
			return ops.Errorf(ops.Unavailable, "cannot find every spelling of the keys in partition %d: %s: %s", v.Partition, v.Place, v.Note)
		}
	}
	return nil
}
