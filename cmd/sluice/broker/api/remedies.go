package api

import (
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicelog/sluice/controller/config"
)

const (
	fencedRemedy     = "give each running producer its own transactional.id; if the transaction timed out, raise transaction.timeout.ms"
	instanceRemedy   = "give each running consumer its own group.instance.id"
	unreleasedRemedy = "if the previous consumer has crashed, wait for its session timeout, or run " +
		"sluice group remove-members GROUP --instance ID; otherwise " + instanceRemedy
	protocolRemedy = "give the members a common partition.assignment.strategy, and each application its own group.id; " +
		"a new group has no offsets until sluice group seek --to-group copies them"
)

// remedies has the advice for each error that has a specific one. An empty remedy marks an error that is not a decision:
// clients meet it in a normal rebalance or failover, or the audit log reports it.
var remedies = map[*kerr.Error]string{
	kerr.MemberIDRequired: "", kerr.RebalanceInProgress: "", kerr.IllegalGeneration: "", kerr.UnknownMemberID: "", kerr.StaleMemberEpoch: "",
	kerr.ConcurrentTransactions: "", kerr.OperationNotAttempted: "", kerr.OutOfOrderSequenceNumber: "", kerr.DuplicateSequenceNumber: "",
	kerr.ShareSessionNotFound: "", kerr.InvalidShareSessionEpoch: "", kerr.FencedStateEpoch: "",
	kerr.TopicAlreadyExists: "", kerr.NoReassignmentInProgress: "", kerr.TopicAuthorizationFailed: "", kerr.GroupAuthorizationFailed: "",
	kerr.ClusterAuthorizationFailed: "", kerr.TransactionalIDAuthorizationFailed: "",

	kerr.ProducerFenced:             fencedRemedy,
	kerr.InvalidProducerEpoch:       fencedRemedy,
	kerr.InvalidProducerIDMapping:   "restart the producer; if it was idle for long, raise transactional.id.expiration.ms",
	kerr.InvalidTransactionTimeout:  "lower the producer's transaction.timeout.ms, or raise transaction.max.timeout.ms",
	kerr.MessageTooLarge:            "raise max.message.bytes of the topic (for a group, of __consumer_offsets), or send less at once",
	kerr.RecordListTooLarge:         "raise segment.bytes of the topic, or send smaller batches",
	kerr.CorruptMessage:             "check the producer's version, and its network",
	kerr.InvalidRecord:              "the producer's error names the rule, such as the topic's schema, a missing key or order.strict",
	kerr.InvalidTimestamp:           "correct the producer's clock, or raise the topic's message.timestamp.before.max.ms or message.timestamp.after.max.ms",
	kerr.PolicyViolation:            "the client's error names the rule: a limit, or a topic that is a view, mirrored or protected",
	kerr.OffsetOutOfRange:           "the consumer follows its auto.offset.reset; if records expired unread, raise the topic's retention",
	kerr.OffsetMetadataTooLarge:     "raise offset.metadata.max.bytes",
	kerr.InvalidSessionTimeout:      "set session.timeout.ms between group.min.session.timeout.ms and group.max.session.timeout.ms",
	kerr.InconsistentGroupProtocol:  protocolRemedy,
	kerr.GroupMaxSizeReached:        "run fewer members, or raise group.max.size, or its equivalent for the type, such as group.share.max.size",
	kerr.FencedMemberEpoch:          "the member rejoins automatically; if this recurs, check its network",
	kerr.InvalidRecordState:         "the record's lock expired or its leader changed; if this recurs, raise the group's share.record.lock.duration.ms",
	kerr.UnknownServerError:         "the broker failed; look for an error in its log",
	kerr.TransactionAbortable:       "abort the transaction, and repeat it",
	kerr.FencedInstanceID:           instanceRemedy,
	kerr.UnreleasedInstanceID:       unreleasedRemedy,
	kerr.ShareSessionLimitReached:   "run fewer share consumers, or raise group.share.max.share.sessions",
	kerr.ThrottlingQuotaExceeded:    "wait, or raise the client's controller_mutation_rate quota",
	kerr.InvalidReplicationFactor:   "lower the replication factor or default.replication.factor, or start more brokers",
	kerr.UnsupportedCompressionType: "upgrade the client",
}

type requestError struct {
	key kmsg.Key
	err *kerr.Error
}

// requestRemedies replaces the advice that refers to the client's error, where the response may have no message: that of
// DeleteTopics has none before version 5, and that of DeleteRecords never has one.
var requestRemedies = map[requestError]string{
	{kmsg.DeleteTopics, kerr.PolicyViolation}: "to delete a protected topic, first set " + config.ProtectionKey + "=false on it; " +
		"a restore must finish or be cancelled",
	{kmsg.DeleteTopics, kerr.TopicDeletionDisabled}:  "set delete.topic.enable=true on all brokers and controllers",
	{kmsg.DeleteTopics, kerr.InvalidRequest}:         "name each topic once; before version 3, this error also means that delete.topic.enable is false",
	{kmsg.DeleteRecords, kerr.PolicyViolation}:       "the topic needs a cleanup.policy with delete, and must be neither a view nor mirrored",
	{kmsg.DeleteRecords, kerr.InvalidTopicException}: "check the topic's name; the records of an internal topic cannot be deleted",
}

// versionRemedy returns the advice for a request whose version is outside the range of its row.
func versionRemedy(row *Row, version int16) string {
	const (
		upgrade = "upgrade the client's library"
		setting = "the Kafka version in its settings (Version in sarama, api_version in kafka-python)"
	)

	switch key := kmsg.Key(row.Key); {
	case version > row.Max:
		return "the client is newer than this broker: lower " + setting + ", or upgrade Sluice"
	case key == kmsg.Produce || key == kmsg.Fetch:
		return "the client uses a record format from before Kafka 0.11: " + upgrade + ", or raise " + setting + " to 0.11 or later; " +
			"replace a library that has no newer format, such as lua-resty-kafka 0.23"
	case key == kmsg.OffsetCommit || key == kmsg.OffsetFetch:
		return "this version keeps offsets in ZooKeeper: " + upgrade + ", or raise " + setting + " and store offsets in Kafka"
	default:
		return upgrade
	}
}

// remedyFor returns the advice for an error, and whether the error is a decision about the client.
func remedyFor(key kmsg.Key, err *kerr.Error) (remedy string, notable bool) {
	if remedy, listed := requestRemedies[requestError{key, err}]; listed {
		return remedy, true
	}
	if remedy, listed := remedies[err]; listed {
		return remedy, remedy != ""
	}
	return "correct the request; the client's error has the details", err != nil && !err.Retriable
}
