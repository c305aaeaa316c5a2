package indexer

import (
	"maps"
	"slices"

	"github.com/sluicelog/sluice/log/keyindex"
	"github.com/sluicelog/sluice/log/segment"
	"github.com/sluicelog/sluice/log/selector"
)

// awaitedSchemas has, for each segment whose file this process has built from its batches, the first schema that was
// unknown then, or nil. Lookups always read a batch with an unknown schema, so the file is correct but slow.
type awaitedSchemas map[*segment.Segment]*selector.UnknownSchemaError

// outdated reports whether a rebuild of the file may index batches that it lists as unread.
func (a awaitedSchemas) outdated(seg *segment.Segment, file *keyindex.File) bool {
	if !file.HasUnread() || !slices.ContainsFunc(file.Fields, keyindex.Field.NeedsSchema) {
		return false
	}
	unknown, built := a[seg]
	return !built || unknown != nil && unknown.Arrived != nil && unknown.Arrived()
}

// prune forgets the segments that have left their logs.
func (a awaitedSchemas) prune() {
	maps.DeleteFunc(a, func(seg *segment.Segment, _ *selector.UnknownSchemaError) bool {
		file, _ := seg.KeyIndex()
		return file == nil || !file.HasUnread()
	})
}
