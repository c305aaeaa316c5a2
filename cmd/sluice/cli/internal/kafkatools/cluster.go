package kafkatools

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicelog/sluice/cmd/sluice/ops"
	"github.com/sluicelog/sluice/controller/quorum"
	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/kafkaproto/units"
)

const (
	clusterFlags = connectionFlags + " b>bootstrap-server config>command-config c>command-config"
	quorumFlags  = connectionFlags + " status replication"
	cubFlags     = connectionFlags + ` ... b>bootstrap-server bootstrap_broker_list>bootstrap-server
		c>command-config config>command-config`
)

func apiVersions(c *call) error {
	to, err := c.adminConnection()
	if err != nil {
		return err
	}

	to.Impatient = true
	return c.Admin(to, func(ctx context.Context, cl *ops.Client) error {
		brokers, err := cl.Brokers(ctx)
		if err != nil {
			return err
		}

		// As in Kafka, a broker that does not respond is only listed: the health check is that of the bootstrap server.
		for _, b := range brokers {
			address := net.JoinHostPort(b.Host, strconv.Itoa(int(b.Port)))
			c.Printf("%s (id: %d rack: %s isFenced: false) -> ", address, b.NodeID, *cmp.Or(b.Rack, new("null")))

			if keys, err := askVersions(ctx, cl, b.NodeID); err != nil {
				c.Printf("ERROR: %v\n", err)
			} else {
				c.printVersions(keys)
			}
		}
		return nil
	})
}

func askVersions(ctx context.Context, cl *ops.Client, broker int32) ([]kmsg.ApiVersionsResponseApiKey, error) {
	ctx, cancel := ops.Optional(ctx)
	defer cancel()

	req := kmsg.NewPtrApiVersionsRequest()
	req.ClientSoftwareName = "sluice"
	req.ClientSoftwareVersion = kafkaVersion
	resp, err := req.RequestWith(ctx, cl.Broker(int(broker)))
	if err != nil {
		return nil, err
	}
	return resp.ApiKeys, kerr.ErrorForCode(resp.ErrorCode)
}

func (c *call) printVersions(keys []kmsg.ApiVersionsResponseApiKey) {
	keys = slices.DeleteFunc(keys, func(k kmsg.ApiVersionsResponseApiKey) bool { return kmsg.RequestForKey(k.ApiKey) == nil })
	slices.SortFunc(keys, func(a, b kmsg.ApiVersionsResponseApiKey) int { return cmp.Compare(a.ApiKey, b.ApiKey) })
	kafkaSpelling := strings.NewReplacer("ACLs", "Acls", "SASL", "Sasl", "SCRAM", "Scram", "ID", "Id")

	c.Printf("(")
	for i, k := range keys {
		versions := strconv.Itoa(int(k.MaxVersion))
		if k.MinVersion < k.MaxVersion {
			versions = fmt.Sprintf("%d to %d", k.MinVersion, k.MaxVersion)
		}
		if i > 0 {
			c.Printf(",")
		}
		c.Printf("\n\t%s(%d): %s [usable: %d]", kafkaSpelling.Replace(kmsg.NameForKey(k.ApiKey)), k.ApiKey, versions, k.MaxVersion)
	}
	c.Printf("\n)\n")
}

func clusterID(c *call) error {
	return c.admin(func(ctx context.Context, cl *ops.Client) error {
		m, err := cl.Admin.BrokerMetadata(ctx)
		if err == nil {
			c.Printf("Cluster ID: %s\n", m.Cluster)
		}
		return err
	})
}

// kafkaReady is the command of Confluent's images that waits for a number of brokers.
func kafkaReady(c *call) error {
	if len(c.operands) != 2 {
		return usagef("expected: kafka-ready -b HOST:PORT BROKERS SECONDS")
	}
	seconds, err := strconv.ParseInt(c.operands[1], 10, 64)
	if err != nil {
		return usagef("invalid timeout %q: expected a number of seconds", c.operands[1])
	}

	to, err := c.adminConnection()
	if err != nil {
		return err
	}
	to.Timeout = units.Duration(seconds, time.Second)
	return c.Command(to, []string{"cluster", "wait", "--nodes=" + c.operands[0]}, Records{})
}

type (
	quorumState = kmsg.DescribeQuorumResponseTopicPartition
	quorumNode  = kmsg.DescribeQuorumResponseTopicPartitionReplicaState
)

func metadataQuorum(c *call) error {
	form, err := c.oneOf("status", "replication")
	if err != nil {
		return err
	}

	return c.admin(func(ctx context.Context, cl *ops.Client) error {
		m, err := cl.Admin.BrokerMetadata(ctx)
		if err != nil {
			return err
		}
		state, err := ops.Get(ctx, cl, func(cl *ops.Client) (quorumState, error) { return describeQuorum(ctx, cl) })
		if err != nil {
			return ops.Explain("describe the controller quorum", err, "")
		}

		at := slices.IndexFunc(state.CurrentVoters, func(n quorumNode) bool { return n.ReplicaID == state.LeaderID })
		if at < 0 {
			return errors.New(`the controller quorum has no leader; see "sluice cluster health"`)
		}
		if leader := state.CurrentVoters[at]; form == "status" {
			c.printQuorumStatus(m.Cluster, state, leader)
		} else {
			c.printReplication(state, leader)
		}
		return nil
	})
}

func describeQuorum(ctx context.Context, cl *ops.Client) (quorumState, error) {
	_, tp := quorum.MetadataPartition()
	req := kmsg.NewPtrDescribeQuorumRequest()
	req.Topics = []kmsg.DescribeQuorumRequestTopic{{Topic: tp.Topic, Partitions: []kmsg.DescribeQuorumRequestTopicPartition{{Partition: tp.Partition}}}}
	resp, err := req.RequestWith(ctx, cl)
	if err != nil {
		return quorumState{}, err
	}
	if len(resp.Topics) != 1 || len(resp.Topics[0].Partitions) != 1 {
		return quorumState{}, cmp.Or(kerr.ErrorForCode(resp.ErrorCode), errors.New("the response omits the metadata log"))
	}

	state := resp.Topics[0].Partitions[0]
	return state, kerr.ErrorForCode(cmp.Or(resp.ErrorCode, state.ErrorCode))
}

func (c *call) printQuorumStatus(cluster string, state quorumState, leader quorumNode) {
	last := slices.MinFunc(state.CurrentVoters, func(a, b quorumNode) int { return cmp.Compare(a.LogEndOffset, b.LogEndOffset) })
	lagMs := int64(-1)
	if last.LogEndOffset == leader.LogEndOffset {
		lagMs = 0
	} else if last.LastCaughtUpTimestamp >= 0 {
		lagMs = leader.LastCaughtUpTimestamp - last.LastCaughtUpTimestamp
	}
	list := func(nodes []quorumNode) string {
		var items []string
		for _, n := range nodes {
			items = append(items, fmt.Sprintf(`{"id": %d}`, n.ReplicaID))
		}
		return "[" + strings.Join(items, ", ") + "]"
	}

	const row = "%-24s%v\n"
	c.Printf(row, "ClusterId:", cluster)
	c.Printf(row, "LeaderId:", state.LeaderID)
	c.Printf(row, "LeaderEpoch:", state.LeaderEpoch)
	c.Printf(row, "HighWatermark:", state.HighWatermark)
	c.Printf(row, "MaxFollowerLag:", leader.LogEndOffset-last.LogEndOffset)
	c.Printf(row, "MaxFollowerLagTimeMs:", lagMs)
	c.Printf(row, "CurrentVoters:", list(state.CurrentVoters))
	c.Printf(row, "CurrentObservers:", list(state.Observers))
}

func (c *call) printReplication(state quorumState, leader quorumNode) {
	const row = "%-6v\t%-22v\t%-12v\t%-3v\t%-18v\t%-21v\t%v\n"
	printNode := func(n quorumNode, role string) {
		c.Printf(row, n.ReplicaID, kafkaproto.TopicID(n.ReplicaDirectoryID).String(), n.LogEndOffset, leader.LogEndOffset-n.LogEndOffset,
			n.LastFetchTimestamp, n.LastCaughtUpTimestamp, role)
	}

	c.Printf(row, "NodeId", "DirectoryId", "LogEndOffset", "Lag", "LastFetchTimestamp", "LastCaughtUpTimestamp", "Status")
	printNode(leader, "Leader")
	for _, n := range state.CurrentVoters {
		if n.ReplicaID != leader.ReplicaID {
			printNode(n, "Follower")
		}
	}
	for _, n := range state.Observers {
		printNode(n, "Observer")
	}
}
