package main

// addedMutants each break the offsets of partitions that are added to a topic while a group reads it.
var addedMutants = []mutant{
	{name: "added partitions: offset 0 overwrites a pending transactional commit", file: "controller/group/added.go",
		old: "if !m.offsets.IsPending(key) {", new: "if true {", by: direct("controller/group", "TestAddedPartitions")},
	{name: "starts: a partition with older records gets a start", file: "controller/group/survey.go",
		old: "case log.Start == log.End:", new: "default:", by: direct("controller/group", "TestStarts")},
	{name: "starts: a group that never commits keeps its start", file: "controller/group/starts.go",
		old: "return now-n.at > offerMs", new: "return false", by: direct("controller/group", "TestStarts")},
	{name: "starts: a topic is new to a group again after each restart", file: "controller/group/creations.go",
		old: "b.claimed[claim{group, id}] = given", new: "", by: direct("controller/group", "TestStarts")},
}
