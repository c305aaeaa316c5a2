package selector

import (
	"testing"

	"github.com/sluicelog/sluice/kafkaproto/batch"
	"github.com/sluicelog/sluice/kafkaproto/feature"
)

func TestSchemaJSON(t *testing.T) {
	const plain, framed = `{"a":1}`, "\x00\x00\x00\x00\x07" + `{"a":1}`
	for _, c := range []struct {
		filter, value string
		match         bool
		level         feature.Level
	}{
		{"schema_json('$.a') = 1", framed, true, feature.Level5},
		{"SCHEMA_JSON('$.a') = 1", plain, true, feature.Level5},
		{"schema_json('$.a') = 2", framed, false, feature.Level5},
		{"schema_json('$.a') IS NULL", framed[:4], false, feature.Level5},
		{"json('$.a') = 1 OR schema_json('$.a') = 1", framed, true, feature.Level5},
		{"json('$.a') = 1", framed, false, feature.Base},
		{"json('$.schema_json') IS NULL", plain, true, feature.Base},
	} {
		f, err := Compile(c.filter)
		if err != nil {
			t.Fatal(err)
		}
		if got := f.Matcher(0, nil).Match(&batch.Record{Value: []byte(c.value)}); got != c.match || f.FeatureLevel() != c.level {
			t.Errorf("%s on %q: match %v at level %d, want %v at %d", c.filter, c.value, got, f.FeatureLevel(), c.match, c.level)
		}
	}
}
