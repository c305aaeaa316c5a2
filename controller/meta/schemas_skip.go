package meta

import (
	"encoding/binary"
	"math"

	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/kafkaproto/feature"
)

const (
	// schemaIDGap is the fewest schema ids that are skipped after metadata was lost. It exceeds the ids that a registry can hold.
	schemaIDGap = MaxSchemaBytes/schemaEntryBytes + 1
	// schemaIDSpread is the range from which the rest of a skip is drawn. The lost metadata may include an earlier skip, as
	// when one backup is restored twice, and 31 bits are too few to derive an id from the time.
	schemaIDSpread = 1 << 24
	// recoveredProducerIDs is the lowest producer id that shows a loss of metadata: only UnusedProducerID reaches it.
	recoveredProducerIDs = MirrorProducerIDs + mirrorProducerSpread
)

// skipSchemaIDs makes every context skip the ids that lost metadata may have issued, and stores the counters.
func (e *execution) skipSchemaIDs(counters schemaCounters) error {
	random, err := kafkaproto.NewTopicID(e.env.Random)
	if err != nil {
		return err
	}
	highest := counters.IDFloor
	for d := range treeAll(e.image.Schemas().byID) {
		highest = max(highest, d.ID)
	}
	skip := schemaIDGap + int64(binary.BigEndian.Uint32(random[12:])%schemaIDSpread)
	counters.IDFloor = int32(min(int64(highest)+skip, math.MaxInt32))
	counters.Epoch++
	e.emit(schemasRecord{Counters: counters})
	return nil
}

// skipWithProducerIDs skips schema ids if an allocation skips producer ids because metadata was lost. Every kind of
// recovery makes such an allocation.
func (e *execution) skipWithProducerIDs(first kafkaproto.ProducerID) error {
	if first == e.image.nextProducer || first < recoveredProducerIDs || e.image.FeatureLevel() < feature.Level6 {
		return nil
	}
	return e.skipSchemaIDs(e.image.Schemas().counters)
}

// schemasAfterRecovery returns the registry for a change. It first makes up for a recovery below level 6, which could not
// store a skip although the metadata that it lost may have reached that level.
func (e *execution) schemasAfterRecovery() (*Schemas, error) {
	s := e.image.Schemas()
	if s.counters.IDFloor > 0 || e.image.nextProducer < recoveredProducerIDs {
		return s, nil
	}
	if err := e.skipSchemaIDs(s.counters); err != nil {
		return nil, err
	}
	skipped, err := e.image.Apply(e.records...)
	if err != nil {
		return nil, err
	}
	return skipped.Schemas(), nil
}
