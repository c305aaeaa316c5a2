package meta

import (
	"fmt"
	"io"
	"math"
	"strconv"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/sluicelog/sluice/controller/config"
	"github.com/sluicelog/sluice/controller/limit"
	"github.com/sluicelog/sluice/controller/placement"
	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/kafkaproto/feature"
)

// Env is what a command needs beside the image.
type Env struct {
	// Static gives defaults: num.partitions, default.replication.factor, the brokers' log keys.
	Static *config.Static
	// Node is the broker that executes.
	Node kafkaproto.NodeID
	// Bytes is how much each broker stores, where it is known: new replicas go to the emptier one.
	Bytes map[kafkaproto.NodeID]int64
	// Disks are the brokers' disks, where known: a filling broker gets no new replicas.
	Disks map[kafkaproto.NodeID]placement.Disk
	// Random draws topic ids; nil means crypto/rand.
	Random io.Reader
	// BootstrapLevel is the sluice.version that InitCluster finalizes in a new cluster; 0 means level 1.
	BootstrapLevel feature.Level
	// ImportedTopicID, unless zero, is the id of the one topic that CreateTopics creates.
	ImportedTopicID kafkaproto.TopicID
	// MinProducerID is the lowest id that AllocateProducerIDs may return.
	MinProducerID kafkaproto.ProducerID
	// NowMs dates removed settings and new topics.
	NowMs int64
}

// Execute checks a command against the image and gives the records that carry it out; none when
// nothing is to change. The error is for the command as a whole; what is wrong with one topic or
// resource stands in its row of the result. The image is not changed: Apply does that.
func (i *Image) Execute(c Command, env Env) ([]Record, Result, error) {
	if err := i.checkRestoring(c); err != nil {
		return nil, nil, err
	}
	e := i.newExecution(env)
	var res Result
	var err error
	switch c := c.(type) {
	case CreateTopics:
		res, err = e.createTopics(c)
	case DeleteTopics:
		res = e.deleteTopics(c)
	case CreatePartitions:
		res = e.createPartitions(c)
	case AlterConfigs:
		res = e.alterConfigs(c)
	case ChangeRemote:
		res, err = e.changeRemote(c)
	case AlterQuotas:
		res, err = e.alterQuotas(c)
	case CreateACLs:
		res, err = e.createACLs(c)
	case DeleteACLs:
		res = e.deleteACLs(c)
	case AllocateProducerIDs:
		res, err = e.allocateProducerIDs(c)
	case AlterPartitionReassignments:
		res = e.alterReassignments(c)
	case CompleteReassignment:
		res, err = e.completeReassignment(c)
	case ReplaceReplica:
		res, err = e.replaceReplica(c)
	case SetEligible:
		res = e.setEligible(c)
	case GrowInternalTopics:
		res = e.growInternalTopics(c)
	case AlterScramCredentials, BootstrapScramCredentials, CreateDelegationToken, SetDelegationTokenExpiry:
		res, err = e.credentialCommand(c)
	case RecordBackup, ChangeRestore, ChangeTopicRestore:
		res, err = e.backupCommand(c)
	case ChangeMirror:
		res, err = e.changeMirror(c)
	case SyncMirror:
		res, err = e.syncMirror(c)
	case ChangeSchemas:
		res, err = e.changeSchemas(c)
	case InitCluster:
		res, err = e.initCluster(c)
	case UpdateFeatures:
		res, err = e.updateFeatures(c)
	default:
		res, err = e.brokerCommand(c)
	}
	if err == nil {
		err = checkRecords(e.records, i.FeatureLevel())
	}
	if err != nil {
		return nil, nil, err
	}
	return e.records, res, nil
}

func (e *execution) backupCommand(c Command) (Result, error) {
	switch c := c.(type) {
	case RecordBackup:
		return e.recordBackup(c)
	case ChangeRestore:
		return e.changeRestore(c)
	case ChangeTopicRestore:
		return e.changeTopicRestore(c)
	}
	panic(fmt.Sprintf("meta: command of type %T", c))
}

func (e *execution) brokerCommand(c Command) (Result, error) {
	switch c := c.(type) {
	case RegisterBroker:
		return e.registerBroker(c)
	case ReplaceBroker:
		return e.replaceBroker(c)
	case CompleteRecovery:
		return e.completeRecovery(c)
	case ChangeBroker:
		return e.changeBroker(c)
	case UnregisterBroker:
		return e.unregisterBroker(c)
	}
	panic(fmt.Sprintf("meta: command of type %T", c))
}

// execution collects the records of one command.
type execution struct {
	image   *Image
	env     Env
	layers  *config.Layers
	records []Record
	removed map[kafkaproto.TopicID]bool // topics
	mirrors bool                        // the command creates a mirror's copy

	progress progress

	limits    *limit.Checker // nil until a change meets a limit
	newLimits int            // limits that the command has added

	groupConfigGrowth int // bytes that the command has added to the group settings
	newSubscriptions  int // client metrics subscriptions that the command has added
	topicUsage        map[string]topicUsage
	groupConfigUsage  int // bytes of group settings that the command's user is charged for; 0 until they are counted
}

func (i *Image) newExecution(env Env) *execution {
	return &execution{image: i, env: env, layers: config.NewLayers(env.Static, i.BrokerConfig(""), i.BrokerConfig(nodeName(env.Node)))}
}

func (e *execution) emit(r ...Record) { e.records = append(e.records, r...) }

// number is a broker setting in force.
func (e *execution) number(name string) int64 { return e.layers.BrokerNumber(name) }

func nodeName(id kafkaproto.NodeID) string { return itoa(int(id)) }

func itoa(n int) string { return strconv.Itoa(n) }

func (e *execution) allocateProducerIDs(c AllocateProducerIDs) (Result, error) {
	first, err := e.firstProducerID()
	if err != nil {
		return nil, err
	}
	if first > math.MaxInt64-ProducerIDBlockSize {
		return nil, kafkaproto.Faultf(kerr.UnknownServerError, "producer ids are exhausted")
	}
	e.emit(producerIDsRecord{Broker: c.Node, Next: first + ProducerIDBlockSize})
	return ProducerIDBlock{First: first, Count: ProducerIDBlockSize}, e.skipWithProducerIDs(first)
}
