package api

// This file lists the requests of a connection that may overlap. Every other request waits for the responses to all earlier
// ones, as in Kafka. An overlap must keep two rules:
//
//   - A later response never shows an older state than an earlier one.
//   - Changes take effect in the order sent.
//
// State is what a client may cache: ends, stable offsets, log starts, committed offsets, leaders, epochs and assignments. The
// outcome of a request, such as its error code or the offset of its batch, is not state. Nor are the records of internal topics.

// ordering is a class of requests. Its comment says what the responses show.
type ordering int8

const (
	// exclusive overlaps with nothing.
	exclusive ordering = iota
	// sameKeyOnly is a command for the controller, and shows its outcome.
	sameKeyOnly
	// ofConnection opens or authenticates a connection or a producer. ApiVersions alone shows state, the features.
	ofConnection

	// writesPartitions shows log starts and leaders, which it reads in respondInTurn.
	writesPartitions
	// writesInTransaction is such a write that also depends on its transaction.
	writesInTransaction
	// acquiresRecords is such a write that may then wait for records. It shows no end.
	acquiresRecords

	// ofGroup shows its outcome, committed offsets or the sender's membership.
	ofGroup
	// awaitsMembers shows the sender's membership when a rebalance ends.
	awaitsMembers
	// describesGroups shows the membership of whole groups.
	describesGroups
	// ofTransaction shows the producer id and epoch of one transactional id.
	ofTransaction

	// readsEnds shows the ends and log starts that it finds when it starts, and then confirms its leadership.
	readsEnds
	// readsPartitions shows other results of writes and transactions, within a few round trips.
	readsPartitions
	// readsMetadata shows metadata, and waits in catchUp first.
	readsMetadata
	// readsSlowly may wait for records, object storage or other brokers, and shows what it finds at any time until then.
	readsSlowly
)

// reads reports whether a class changes nothing that a later request depends on. Such a request may be postponed.
func (o ordering) reads() bool {
	return o == readsEnds || o == readsPartitions || o == readsMetadata || o == readsSlowly
}

func (o ordering) writes() bool {
	return o == writesPartitions || o == writesInTransaction || o == acquiresRecords
}

func (o ordering) usesGroups() bool {
	return o == ofGroup || o == awaitsMembers || o == describesGroups
}

// lingers reports whether a class may wait for seconds in a healthy cluster.
func (o ordering) lingers() bool {
	return o == readsSlowly || o == acquiresRecords || o == awaitsMembers
}

// footprint is what a request's place in the order depends on.
type footprint struct {
	subject   string // the only transactional id, topic or group that the request concerns, or ""
	key       int16
	ordering  ordering
	postponed bool // It is a read that did not start on the connection's reader.
}

// overlaps reports whether a request may start before an earlier one has its response.
func (f footprint) overlaps(earlier footprint) bool {
	e := earlier.ordering
	switch {
	case f.ordering == exclusive || e == exclusive:
		return false

	// Scripts and `sluice apply` need commands to share a commit. The controller executes them in order.
	case f.ordering == sameKeyOnly || e == sameKeyOnly:
		return f.key == earlier.key

	// Clients authenticate again behind a waiting Fetch. ApiVersions reads the features on the reader, and so in order.
	case f.ordering == ofConnection || e == ofConnection:
		return true

	// Every producer needs its batches to share commits, also while a Metadata request or a Fetch waits on its connection.
	// Partitions append in order, and the response shows the state after all earlier responses.
	case f.ordering.writes():
		return e.writes() || e.usesGroups() || earlier.letsWritesPass() || (e == ofTransaction && f.ordering != writesInTransaction)

	// sarama and KafkaJS send heartbeats and commits on the connection of their other requests, and the CLI describes many
	// groups at once. Only the group coordinator shows the state of groups, and it takes its requests in order. It answers
	// a rebalance later, so a description waits for that. A member that closes must be able to leave during one.
	case f.ordering.usesGroups():
		return e.writes() || e.reads() || (e.usesGroups() && (f.ordering != describesGroups || e != awaitsMembers))

	// A producer adds partitions while its batches commit, and a wait here would hold back its next batches. None of these
	// shows a producer's epoch. Their changes come first: a transactional batch is in its log before the reader goes on.
	case f.ordering == ofTransaction:
		return e.writes() || e.usesGroups() || e == readsMetadata || e == readsSlowly || f.isApartFrom(earlier, e == ofTransaction)

	// The CLI and mirrors ask for the ends of many topics, and for the committed offsets of many groups, in one round trip.
	// The earlier ends have been read by now, and groups show none.
	case f.ordering == readsEnds && (e == readsEnds || e == ofGroup || e == describesGroups):
		return true

	// The CLI searches many topics and describes many queues at once. They share no state.
	default:
		return f.isApartFrom(earlier, f.key == earlier.key)
	}
}

// letsWritesPass reports whether a request is a read that may show later writes, so that they need not wait for it.
func (f footprint) letsWritesPass() bool {
	return f.postponed || f.ordering == readsMetadata || f.ordering == readsSlowly
}

// isApartFrom reports whether two requests have different subjects of the same kind.
func (f footprint) isApartFrom(other footprint, sameKind bool) bool {
	return sameKind && f.subject != "" && other.subject != "" && f.subject != other.subject
}
