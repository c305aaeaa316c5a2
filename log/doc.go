// Package log is the folder of everything that keeps one partition's records on this disk. It
// holds no code itself.
//
//	iolock     the mutex for locks that are held during disk I/O
//	vfs        the file system as an interface: machine, memory, faults, power loss
//	segment    the bytes of one segment: .log and its indexes, in Kafka's formats and names
//	index      the bytes of the files beside a .log
//	journal    the broker's own log of votes, terms, no-ops and truncations
//	raftdata   Raft's messages, entries and snapshots as plain values
//	raftproto  converts those values for the Raft library
//	producer   idempotence and open transactions of a partition, pure
//	keyindex   from keys to batches
//	lookup     finds records by key or offset, through small interfaces
//	store      all logs of a data directory: recovery, committer, retention, cleaner
//	gate       decides every deletion of records
//	headroom   divides the disk reserve among the kinds of batches
//	salvage    the values that the store and an unclean recovery exchange
//	convert    turns a Kafka data directory into a store
//	selector   the language of filters
//	view       a partition that shows the records of another one which a filter matches
//	bucket     the object store, names, manifests and the pointer
//	remote     writes data objects, and reads them through caches
//	remotetest an object store in memory, for tests
//
// FORMAT.md draws every format on disk.
package log
