package api

import (
	"testing"

	"github.com/sluicelog/sluice/replica/engine"
)

func TestOnlyNewPartitionsAreRecent(t *testing.T) {
	created := &Topic{Partitions: make([]*engine.Partition, 2)}
	created.recent = recentOf(nil, created, 0)
	if !created.recent.has(0, 0) || created.recent.has(0, openingWithin) {
		t.Errorf("a new topic has %+v", created.recent)
	}

	if got := recentOf(created, created, openingWithin/2); got != created.recent {
		t.Errorf("an unrelated change gives %+v, want %+v", got, created.recent)
	}

	grown := recentOf(created, &Topic{Partitions: make([]*engine.Partition, 3)}, openingWithin)
	if grown.has(1, openingWithin) || !grown.has(2, openingWithin) {
		t.Errorf("a grown topic has %+v", grown)
	}
}
