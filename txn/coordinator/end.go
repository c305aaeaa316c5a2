package coordinator

import (
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/sluicelog/sluice/controller/coord"
	"github.com/sluicelog/sluice/controller/usage"
	"github.com/sluicelog/sluice/kafkaproto"
)

// addInput adds partitions to a transaction, which begins with the first. The answer is a *kerr.Error,
// nil when they are in.
type addInput struct {
	id         string
	producer   coord.Producer
	partitions []kafkaproto.TopicPartition
	version    int16 // transaction.version of the client
	patience   int64 // how long to wait for the end of the transaction before, in milliseconds; 0: not at all
}

func (*addInput) isInput() {}

func (m *Machine) add(in *addInput) *kerr.Error {
	t, err := m.ours(in.id, in.producer)
	if err != nil {
		return err
	}
	if t.prepared > 0 || t.status == Ongoing && t.next.ID >= 0 {
		return kerr.InvalidTxnState // it waits for its end, and for nothing else (T5)
	}
	all := slices.Concat(t.partitions, in.partitions)
	slices.SortFunc(all, comparePartitions)
	all = slices.Compact(all)
	if t.status == Ongoing && len(all) == len(t.partitions) {
		return nil
	}
	if m.chargePartitions(t, all) != nil {
		return kerr.PolicyViolation
	}
	n := *t.state
	n.partitions, n.version = all, in.version
	if n.status != Ongoing {
		n.status, n.started = Ongoing, m.now.Wall
	}
	m.put(t, &n)
	return nil
}

// ours finds the transactional id of a producer that may write. While markers are on their way all must
// wait, whatever pair they come with: the next one may be known to the producer already.
func (m *Machine) ours(id string, p coord.Producer) (*txn, *kerr.Error) {
	t := m.find(id)
	switch {
	case t == nil:
		return nil, kerr.InvalidProducerIDMapping
	case t.status.decided():
		return nil, kerr.ConcurrentTransactions
	case t.owner().ID != p.ID:
		return nil, kerr.InvalidProducerIDMapping
	case t.owner().Epoch != p.Epoch:
		return nil, kerr.ProducerFenced
	}
	return t, nil
}

// verifyInput asks whether partitions are part of an open transaction (row 19). The answer is a
// verifyOutput.
type verifyInput struct {
	id         string
	producer   coord.Producer
	partitions []kafkaproto.TopicPartition
}

func (*verifyInput) isInput() {}

// verifyOutput has an error for all, or which partitions are in.
type verifyOutput struct {
	err *kerr.Error
	in  []bool
}

// rejection returns the error that some partition's write gets, or nil.
func (o verifyOutput) rejection() *kerr.Error {
	if slices.Contains(o.in, false) {
		return kerr.InvalidTxnState
	}
	return o.err
}

func (m *Machine) verify(in *verifyInput) verifyOutput {
	t, err := m.ours(in.id, in.producer)
	if err != nil {
		return verifyOutput{err: err}
	}
	out := verifyOutput{in: make([]bool, len(in.partitions))}
	for i, p := range in.partitions {
		_, found := slices.BinarySearchFunc(t.partitions, p, comparePartitions)
		out.in[i] = found && t.status == Ongoing
	}
	return out
}

// endInput is an EndTxn. The answer is an endOutput.
type endInput struct {
	id       string
	producer coord.Producer
	commit   bool
	version  int16                 // transaction.version of the client: from 2 on the epoch is bumped
	fresh    kafkaproto.ProducerID // as in initInput
	// byToken: producer is the pair that the transaction was written with, whoever owns it now.
	byToken  bool
	patience int64 // as in addInput
}

func (*endInput) isInput() {}

// endOutput gives the pair to go on with. needID: ask again with a fresh id.
type endOutput struct {
	producer coord.Producer
	err      *kerr.Error
	needID   bool
	// unprepared explains err: a commit by token named a transaction that is open and not prepared.
	unprepared bool
}

// end is row 21.
func (m *Machine) end(in *endInput) endOutput {
	t := m.find(in.id)
	if t == nil {
		return endOutput{producer: none, err: kerr.InvalidProducerIDMapping}
	}
	switch {
	case in.byToken:
		if out, ended := m.endByToken(t, in); ended {
			return out
		}
	case in.version < 2:
		return m.endInOldWay(t, in)
	}
	retry := t.producer.ID == in.producer.ID && t.producer.Epoch == in.producer.Epoch+1 ||
		t.previous == in.producer.ID && in.producer.Epoch == lastWriterEpoch && t.producer.Epoch == 0
	refuse := func(err *kerr.Error) endOutput { return endOutput{producer: none, err: err} }
	owner := t.owner()
	switch {
	case t.status.decided():
		return refuse(kerr.ConcurrentTransactions)
	case retry && (t.status == CompleteCommit || t.status == CompleteAbort):
		if t.status.commits() != in.commit {
			return refuse(kerr.InvalidTxnState)
		}
		if t.producer.Epoch > lastWriterEpoch {
			return refuse(kerr.ProducerFenced) // the epoch of a marker is nobody's to write with
		}
		return endOutput{producer: t.producer}
	case owner.ID != in.producer.ID:
		return refuse(kerr.InvalidProducerIDMapping)
	case owner.Epoch != in.producer.Epoch:
		return refuse(kerr.ProducerFenced)
	case t.status != Ongoing && in.commit:
		return refuse(kerr.InvalidTxnState)
	}
	return m.finish(t, in)
}

// finish ends an open transaction and gives its owner the next pair (T3).
func (m *Machine) finish(t *txn, in *endInput) endOutput {
	n := *t.state
	n.version, n.next = 2, none
	owner := t.owner()
	next := owner
	next.Epoch++
	if next.Epoch > lastWriterEpoch {
		if in.fresh < 0 {
			return endOutput{needID: true}
		}
		next = coord.Producer{ID: in.fresh}
	}
	if n.lastEpoch = owner.Epoch; next.ID == n.producer.ID {
		n.producer = next
	} else {
		n.producer.Epoch, n.next = lastWriterEpoch+1, next
	}
	put := m.put
	if !in.byToken && !t.waits() && len(t.partitions) > 0 && !slices.ContainsFunc(t.partitions, m.strict) {
		put = m.putRelaxed // a power cut may take the records as well, and nobody else decides by the answer (T8)
	}
	m.decide(t, &n, in.commit, put)
	return endOutput{producer: next}
}

// endInOldWay ends the transaction of a client that keeps its epoch.
func (m *Machine) endInOldWay(t *txn, in *endInput) endOutput {
	out := endOutput{producer: in.producer}
	switch owner := t.owner(); {
	case owner.ID != in.producer.ID:
		out.err = kerr.InvalidProducerIDMapping
	case owner.Epoch != in.producer.Epoch:
		out.err = kerr.ProducerFenced
	case t.status.decided():
		out.err = kerr.ConcurrentTransactions
	case t.status == Empty, t.status != Ongoing && t.status.commits() != in.commit:
		out.err = kerr.InvalidTxnState
	case t.status == Ongoing:
		n := *t.state
		n.version = 0
		if n.next.ID == n.producer.ID { // kept: the new owner's epoch is above what was written
			n.producer, n.next = n.next, none
		}
		m.decide(t, &n, in.commit, m.put)
	}
	return out
}

// relaxed tells whether a power cut may take acknowledged records of a partition, and strict that it may not.
func (m *Machine) relaxed(p kafkaproto.TopicPartition) bool {
	return m.cfg.Relaxed != nil && m.cfg.Relaxed(p)
}

func (m *Machine) strict(p kafkaproto.TopicPartition) bool { return !m.relaxed(p) }

// decide has it written how a transaction ends. n is its state but for what is decided here.
func (m *Machine) decide(t *txn, n *state, commit bool, put func(*txn, *state)) {
	if t.waits() { // somebody may ask for it later
		n.outcomes = append(slices.Clone(n.outcomes), Outcome{Token: t.producer, Commit: commit})
		n.outcomes = n.outcomes[max(0, len(n.outcomes)-maxOutcomes):]
	}
	n.status, n.prepared = PrepareAbort, 0
	if commit {
		n.status = PrepareCommit
	}
	if n.started < 0 {
		n.started = m.now.Wall
	}
	put(t, n)
}

// complete is called when each partition has its marker.
func (m *Machine) complete(t *txn) {
	n := *t.state
	n.status, n.partitions = CompleteAbort, nil
	if t.status.commits() {
		n.status = CompleteCommit
	}
	if n.next.ID >= 0 {
		n.previous, n.producer, n.next = n.producer.ID, n.next, none
	}
	put := m.putRelaxed
	if t.version < 2 {
		put = m.put // markers that went out once more could end an old client's next transaction
	}
	put(t, &n)
	m.charges.Free(usage.Uncommitted, usage.Thing{ID: t.id})
	m.letIn(t)
}

// workInput waits for decided transactions; the answer is a []Work. One at a time waits.
type workInput struct{}

func (*workInput) isInput() {}

// Work is a decided transaction whose partitions are to get their markers.
type Work struct {
	ID         string
	Producer   coord.Producer // of the markers
	Commit     bool
	Version    int16 // transaction version of the markers: from 2 on their epoch is above that of the writes
	Partitions []kafkaproto.TopicPartition
	// decision tells this transaction from all others, those of the same producer and epoch too.
	decision *state
}

// markedInput tells that partitions have their marker, or are gone with their topic. The answer are those that lack
// theirs, a []kafkaproto.TopicPartition: none when the transaction is complete, or was decided before the log was
// read again. Then it is in later Work.
type markedInput struct {
	id         string
	decision   *state
	partitions []kafkaproto.TopicPartition
}

func (*markedInput) isInput() {}

func (m *Machine) marked(in *markedInput) []kafkaproto.TopicPartition {
	t := m.ids[in.id]
	if t == nil || t.state != in.decision {
		return nil // told twice
	}
	done := slices.SortedFunc(slices.Values(in.partitions), comparePartitions)
	t.left = slices.DeleteFunc(t.left, func(p kafkaproto.TopicPartition) bool {
		_, found := slices.BinarySearchFunc(done, p, comparePartitions)
		return found
	})
	if len(t.left) == 0 {
		m.complete(t)
		return nil
	}
	return slices.Clone(t.left)
}
