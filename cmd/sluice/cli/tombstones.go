package cli

import (
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"sync"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/sluicelog/sluice/cmd/sluice/ops"
	"github.com/sluicelog/sluice/cmd/sluice/ops/decode"
	"github.com/sluicelog/sluice/cmd/sluice/ops/erasure"
	"github.com/sluicelog/sluice/cmd/sluice/ops/keyforms"
	"github.com/sluicelog/sluice/cmd/sluice/ops/schemas"
	"github.com/sluicelog/sluice/kafkaproto/ask"
)

// A tombstone deletes a key only in its own partition, and only if the topic is compacted. These checks tell the user of
// get and produce when it does less than that user may expect. They take at most two seconds.

const (
	notCompacted = "the topic is not compacted, so earlier values stay until retention deletes them"
	// maxCheckedTombstones bounds the lookups after a produce.
	maxCheckedTombstones = 100
)

// describeDeletion completes the sentence that a record is a tombstone.
func describeDeletion(ctx context.Context, c *client, r *ask.Record) string {
	if r.Key == nil {
		return " without a key, written at " + timeOf(r)
	}
	ctx, cancel := ops.Optional(ctx)
	defer cancel()
	t := erasure.Topic{Client: c.service(), Name: r.Topic, Patience: lookBound}
	policy, policyErr := t.Policy(ctx)
	switch live, err := t.Live(ctx, r.Key); {
	case err != nil:
		return fmt.Sprintf(", written at %s; other partitions may have a value of the key, which `sluice topic erase --check` finds", timeOf(r))
	case len(live) > 0:
		return fmt.Sprintf(", but the key has a value in partition %s; `sluice topic erase` covers all partitions", ids(live))
	case policyErr == nil && !policy.Compacted:
		return fmt.Sprintf(", written at %s; %s", timeOf(r), notCompacted)
	}
	return ": the key was deleted at " + timeOf(r)
}

// tombstones has the keys whose last record in a produce is a tombstone.
type tombstones struct {
	mu   sync.Mutex // The reader can outlive the produce.
	keys []string
	more bool // than maxCheckedTombstones

	// mapper is valid after a call of sample.
	mapper *keyforms.Mapper
	sample func()
	// isLive reports whether the topic has a value for exactly these bytes.
	isLive func(key []byte) bool
	// plainValues is true once the input or the topic has had a value whose key names no schema.
	plainValues bool
}

func (e *env) newTombstones(c *client, mapper *keyforms.Mapper) *tombstones {
	topic := erasure.Topic{Client: c.service(), Name: mapper.Topic, Patience: lookBound}
	return &tombstones{
		mapper: mapper,
		sample: sync.OnceFunc(func() { e.sampleKeys(mapper, topic.Client) }),
		isLive: func(key []byte) bool {
			live, _ := topic.Live(e.ctx, key) // After a failure, the sample decides.
			return len(live) > 0
		},
	}
}

// checkSchema rejects a tombstone whose key is the text of a key with a schema. It would delete nothing.
func (t *tombstones) checkSchema(r *kgo.Record) error {
	if t.plainValues || inputOf(r, schemas.Key).Framed() {
		return nil
	}
	t.plainValues = r.Value != nil
	if t.plainValues || !json.Valid(r.Key) {
		return nil
	}

	t.sample()
	forms, _ := t.mapper.Forms(r.Key) // Without a known form, the tombstone may be meant as it is.
	if !t.mapper.OnlySchemas() || len(forms) == 1 {
		return nil
	}
	if t.plainValues = t.isLive(r.Key); t.plainValues { // The sample has only the newest keys.
		return nil
	}
	return fmt.Errorf("the tombstone of key %q and the records after it were not sent, because the keys of topic %s have a schema; "+
		"add --key-schema latest, or run `sluice topic erase`, which covers every version", r.Key, t.mapper.Topic)
}

// warnOfOtherForms reports the values that a key has under other schemas than that of its tombstone.
func (t *tombstones) warnOfOtherForms(ctx context.Context, e *env, topic erasure.Topic, key []byte) {
	in := decode.Input{Part: schemas.Key, Topic: topic.Name, Data: key}
	if !in.Framed() {
		return
	}
	text, err := t.mapper.Text(ctx, in)
	if err != nil {
		return
	}
	forms, _ := t.mapper.Forms(text) // The known forms are worth a warning in any case.
	for _, form := range forms {
		if slices.Contains(t.keys, string(form)) {
			continue
		}
		live, err := topic.Live(ctx, form)
		if t.more = t.more || err != nil; len(live) > 0 {
			e.warn("key %q still has a value under another schema; `sluice topic erase` covers every version", text)
			return
		}
	}
}

func (t *tombstones) collect(topic string, next recordReader) recordReader {
	return func() (*kgo.Record, error) {
		r, err := next()
		if err != nil || r.Key == nil || topic == "" || r.Topic != "" && r.Topic != topic {
			return r, err
		}
		t.mu.Lock()
		defer t.mu.Unlock()
		if err := t.checkSchema(r); err != nil {
			return nil, err
		}
		t.keys = slices.DeleteFunc(t.keys, func(key string) bool { return key == string(r.Key) })
		if r.Value == nil && len(t.keys) == maxCheckedTombstones {
			t.more = true
		} else if r.Value == nil {
			t.keys = append(t.keys, string(r.Key))
		}
		return r, nil
	}
}

// warn says nothing to a user who may not read the topic, or of a broker that cannot tell.
func (t *tombstones) warn(e *env, c *client, name string, encoded bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if len(t.keys) == 0 {
		return
	}
	if encoded {
		t.sample()
	}
	ctx, cancel := ops.Optional(e.ctx)
	defer cancel()
	topic := erasure.Topic{Client: c.service(), Name: name, Patience: lookBound}
	if policy, err := topic.Policy(ctx); err != nil {
		return
	} else if !policy.Compacted {
		e.warn("a tombstone erases nothing in topic %s: %s", name, notCompacted)
		return
	}
	for _, key := range t.keys {
		live, err := topic.Live(ctx, []byte(key))
		if t.more = t.more || err != nil; len(live) > 0 {
			e.warn("key %q still has a value in partition %s; `sluice topic erase` covers all partitions", key, ids(live))
		}
		if encoded {
			t.warnOfOtherForms(ctx, e, topic, []byte(key))
		}
	}
	if t.more {
		e.say("a tombstone deletes a key only in its own partition, and not all keys were checked; `sluice topic erase` covers all partitions")
	}
}
