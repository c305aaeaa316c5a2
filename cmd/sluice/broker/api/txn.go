package api

import (
	"errors"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/sluicelog/sluice/controller/coord"
	"github.com/sluicelog/sluice/kafkaproto"
)

// Transaction versions (KIP-890): what the client's version of a request tells.
const (
	txnOld   = 0
	txnBumps = 2 // epochs are bumped at each end, partitions are added by writing to them
)

// Versions from which on requests are those of txnBumps.
const (
	produceBumps         = 12
	txnOffsetCommitBumps = 5
	endTxnBumps          = 5
)

func txnVersion(version, from int16) int16 {
	if version >= from {
		return txnBumps
	}
	return txnOld
}

func pairOf(id int64, epoch int16) coord.Producer {
	return coord.Producer{ID: kafkaproto.ProducerID(id), Epoch: kafkaproto.ProducerEpoch(epoch)}
}

// fencedCode is the code of err where a producer of a version below from does not know PRODUCER_FENCED
// (row 15).
func fencedCode(err error, version, from int16) int16 {
	if version < from && errors.Is(err, kerr.ProducerFenced) {
		return kerr.InvalidProducerEpoch.Code
	}
	return kafkaproto.Code(err)
}

// enlistMayRecover reports whether the broker repeats a verification that has failed with err.
//
// A transaction version 1 client writes only after its partition was added. If a transaction is being ended then, it is the
// write's own, and a retry could only verify the write against the next one.
func enlistMayRecover(err error, version int16) bool {
	if errors.Is(err, kerr.ConcurrentTransactions) {
		return version >= txnBumps
	}
	return errors.Is(err, kerr.NotCoordinator) || errors.Is(err, kerr.CoordinatorNotAvailable) ||
		errors.Is(err, kerr.CoordinatorLoadInProgress)
}

// writable refuses partitions that the metadata do not know, those of views, and those of internal topics
// unless the request has a version that only Kafka's brokers send.
func (b *Broker) writable(tp kafkaproto.TopicPartition, fromBroker bool) error {
	t, err := b.topic(tp.Topic, kafkaproto.TopicID{}, false)
	switch {
	case err == nil && t.Internal && !fromBroker:
		return kerr.TopicAuthorizationFailed
	case err != nil:
		return err
	case tp.Partition < 0 || int(tp.Partition) >= len(t.Partitions):
		return kerr.UnknownTopicOrPartition
	}
	return t.readOnly()
}
