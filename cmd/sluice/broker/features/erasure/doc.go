// Package erasure searches a broker's files and its bucket for the values of keys, for `sluice topic erase --check`.
// It reads the files themselves, without indexes or manifests, so it also finds what no consumer can read.
//
// Invariants:
//
//	E1  A place that cannot be searched is a finding. So is a replica that may receive a value later.
//	E2  Compaction cannot hide a value from a search. It moves records only to a segment with a lower base offset, and
//	    renames files only in the order of suffixes. A search goes in both those directions.
//	E3  Each request searches at least one file, so the pages end.
//	E4  An object does not name its topic, so one without a topic may belong to an earlier topic of the same name. It is
//	    a finding only if it has a value of a key, or cannot be searched, and no backup gives it another name.
//	E5  A key with a JSON Schema is compared by value, so each of its spellings is a finding.
//	E6  The objects of a topic's restored copies and of its source are searched with it. A running restore of it is a finding.
//	E7  Old versions of objects are not searched. If the topic has had objects, the result says whether the store keeps them.
//
// It starts no goroutine.
package erasure
