package main

import (
	"maps"
	"time"
)

// indexCase measures what an index of the keys costs producers: this broker with and without index.keys, in
// turn. Kafka has no such index, so that its column shows this broker without one.
type indexCase struct{ benchCase }

func indexCases() []indexCase {
	var all []indexCase
	for _, size := range []int{1024, 100} {
		name := map[int]string{1024: "1 KiB", 100: "100 B"}[size]
		all = append(all, indexCase{benchCase{
			"produce " + name + " with new keys, 1 partition, both Sluice", 1,
			mode{"index.keys=key", map[string]string{"index.keys": "key"}}, mode{"no index", nil},
			loadOptions{Kind: "produce", Partitions: 1, Size: size, Linger: 5 * time.Millisecond, Warm: 3 * time.Second, Spell: 8 * time.Second, Keys: true},
			[]line{rate.atLeast(0.85), cpu},
		}})
	}
	return all
}

func (c indexCase) run(t *table, systems []*system, s settings) error {
	for _, m := range []*mode{&c.ours, &c.their} {
		m.config = maps.Clone(m.config)
		if m.config == nil {
			m.config = map[string]string{}
		}
		maps.Copy(m.config, strict.config)
	}
	// The first run takes memory that the machine has not used before, which would be counted against the index.
	if _, err := c.measure(systems[0], c.their, nil); err != nil {
		return err
	}
	return c.benchCase.run(t, []*system{systems[0], systems[0]}, s)
}
