package main

import (
	"errors"
	"os"
	"slices"
	"time"
)

// uploadCase measures what uploads cost a producer, on Sluice alone. It is the first figure of tieringCase without
// Kafka's runs. It ignores -spell, because uploads start only when the first segments are full.
type uploadCase struct{}

func (uploadCase) key() string { return "object storage, uploads" }
func (uploadCase) size() int   { return 1 }

func (c uploadCase) run(t *table, systems []*system, s settings) (err error) {
	dir, err := os.MkdirTemp(s.tier, "sluice-bench-")
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, os.RemoveAll(dir)) }()
	store, err := newObjectStore(dir)
	if err != nil {
		return err
	}
	defer store.Close()
	sys, before := systems[0], slices.Clone(systems[0].brokers[0].argv)
	defer func() { err = errors.Join(err, sys.restartWith(before, nil)) }()
	if err := sys.restartWith(before, slices.Concat(store.settings(), promptTiering)); err != nil {
		return err
	}
	load := benchCase{name: c.key(), load: tieringLoad}
	with, without := mode{"tiered", tiered}, mode{"untiered", map[string]string{"segment.bytes": tiered["segment.bytes"]}}
	both := pairing{with, without}
	results, err := inTurn([]pairing{both}, []*system{sys, sys}, s.pairs, func(b *system, m mode, profiled bool) (loadResult, error) {
		return load.runOnce(b, m, profiled, s)
	})
	if err != nil {
		return err
	}
	for _, l := range []line{rate.atLeast(0.85), cpu} {
		t.add(c.key()+", both Sluice", with.name, without.name, l, figuresOf(results, both, l.of))
	}
	return nil
}

var tieringLoad = loadOptions{Kind: "produce", Partitions: 4, Size: 1024, Linger: 5 * time.Millisecond, Warm: 2 * time.Second, Spell: 6 * time.Second}
