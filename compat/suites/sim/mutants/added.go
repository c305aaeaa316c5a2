package main

// addedMutants each break the offsets of partitions that are added to a topic while a group reads it.
var addedMutants = []mutant{
	{name: "added partitions: offset 0 overwrites a pending transactional commit", file: "controller/group/added.go",
		old: "if !m.offsets.IsPending(key) {", new: "if true {", by: direct("controller/group", "TestAddedPartitions")},
}
