package erasure

import (
	"strings"
	"testing"
)

func TestBelongsTo(t *testing.T) {
	id, long := "."+strings.Repeat("a", 32), strings.Repeat("t", 249)
	for _, c := range []struct {
		dir, topic string
		want       bool
	}{
		{"a.b-1", "a.b", true},
		{"a.b-11", "a.b", false},
		{"a.b-1-1", "a.b", false},
		{"a.b-1" + id + "-delete", "a.b", true},
		{"a.b-1" + id + "-lost", "a.b", true},
		{"a.b-1" + id + "-0", "a.b", false},
		{"a-1" + id + "-delete", "a.b", false},
		{long[:213] + "-1" + id + "-delete", long, true},
		{"wal", "wal", false},
	} {
		if got := belongsTo(c.dir, c.topic, 1); got != c.want {
			t.Errorf("%s of topic %s: %v", c.dir, c.topic, got)
		}
	}
}
