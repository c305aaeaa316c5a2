package changelog

import (
	"cmp"
	"encoding/json"
	"fmt"
	"slices"

	"github.com/sluicelog/sluice/cmd/sluice/broker/features/registry/rules"
	"github.com/sluicelog/sluice/controller/meta"
)

// record is a record of the topic. A nil value is a tombstone.
type record struct {
	offset     int64
	key, value []byte
}

// key has its fields in the order that other registries write, because compaction compares bytes.
type key struct {
	Type    string  `json:"keytype"`
	Subject *string `json:"subject"`
	Version int32   `json:"version,omitempty"`
	Magic   int     `json:"magic"`
	// Seq is Redpanda's: the offset that the writer expected. A record at another offset lost a race.
	Seq *int64 `json:"seq,omitempty"`
}

// The key types.
const (
	schemaKey        = "SCHEMA"
	configKey        = "CONFIG"
	modeKey          = "MODE"
	deleteSubjectKey = "DELETE_SUBJECT"
	clearSubjectKey  = "CLEAR_SUBJECT"
	// noopKey is ignored by other registries. With hiddenPrefix, its value is a hidden definition (L4).
	noopKey      = "NOOP"
	hiddenPrefix = "sluice-hidden:"
)

type modeValue struct {
	Subject *string `json:"subject"`
	Mode    string  `json:"mode"`
}

func encode(v any) []byte {
	text, _ := json.Marshal(v) // The types of this package always encode.
	return text
}

func subjectOrNull(subject string) *string {
	if subject == "" {
		return nil
	}
	return &subject
}

func versionKey(v meta.SubjectVersion) []byte {
	return encode(key{Type: schemaKey, Subject: &v.Subject, Version: v.Version, Magic: 1})
}

// changes yields the records that turn the topic of one state into the topic of a later one. A referenced schema
// precedes its referrers, and a hidden definition precedes the tombstone of its last version.
func changes(old, now *meta.Schemas, yield func(record) bool) {
	c, state := now.Since(old), rules.State{Schemas: now}
	var all []func() record
	for _, v := range slices.Concat(c.Removed, c.Updated) {
		if before, existed := old.Version(v.Subject, v.Version); existed {
			c.Schemas = append(c.Schemas, *now.Bound(before.Context(), before.ID))
		}
	}
	for i := range c.Schemas {
		if d := &c.Schemas[i]; now.Hidden(d) {
			subject := fmt.Sprintf("%s%s:%d", hiddenPrefix, d.Context, d.ID)
			all = append(all, func() record { return record{key: encode(key{Type: noopKey, Subject: &subject}), value: encode(d)} })
		}
	}
	for _, v := range c.Removed {
		all = append(all, func() record { return record{key: versionKey(v)} })
	}
	slices.SortStableFunc(c.Updated, func(a, b meta.SubjectVersion) int { return cmp.Compare(a.ID, b.ID) })
	for _, v := range c.Updated {
		all = append(all, func() record {
			return record{key: versionKey(v), value: encode(struct {
				rules.Entry
				Deleted bool `json:"deleted"`
			}{state.Entry(v), v.Deleted})}
		})
	}
	for _, build := range all {
		if !yield(build()) {
			return
		}
	}
	for _, after := range c.Settings {
		for _, r := range settingsRecords(old.Settings(after.Subject), after) {
			if !yield(r) {
				return
			}
		}
	}
}

func settingsRecords(before, after meta.SubjectSettings) (records []record) {
	subject := subjectOrNull(after.Subject)
	if before.Config != after.Config {
		r := record{key: encode(key{Type: configKey, Subject: subject})}
		if after.Config != "" {
			r.value = []byte(after.Config)
		}
		records = append(records, r)
	}
	if before.Mode != after.Mode {
		r := record{key: encode(key{Type: modeKey, Subject: subject})}
		if after.Mode != "" {
			r.value = encode(modeValue{subject, after.Mode})
		}
		records = append(records, r)
	}
	return records
}
