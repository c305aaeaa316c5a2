package drill

import (
	"context"
	"errors"
	"fmt"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicelog/sluice/compat/rigs/cluster"
	"github.com/sluicelog/sluice/compat/rigs/netns"
)

const (
	faulty = 3
	spare  = 4
	// patience bounds each step before and after a fault.
	patience = 3 * time.Minute
	diskMiB  = 384
)

// rig is a cluster of one system, for one fault.
type rig struct {
	t       *testing.T
	net     *netns.Network
	isKafka bool
	victim  broker
	// disk is the mount point of the victim's file system, if the fault needs one.
	disk   string
	logDir string // the victim's sluice.wal.dir, if it is on that file system
	client *kgo.Client
	admin  *kadm.Client
}

func newRig(t *testing.T, net *netns.Network, system string, f fault) *rig {
	r := &rig{t: t, net: net, isKafka: system == "kafka"}
	create := r.newSluice
	if r.isKafka {
		create = r.newKafka
	}
	size := voters
	if f.needsSpare {
		size = spare
	}

	var brokers []broker
	for id := 1; id <= size; id++ {
		dir := t.TempDir()
		if id == faulty && f.needsDisk {
			must(t, cluster.MountDisk(t, dir, diskMiB))
			r.disk = dir
		}
		if id == faulty && f.needsLogDisk {
			r.disk = t.TempDir()
			must(t, cluster.MountDisk(t, r.disk, diskMiB))
			r.logDir = filepath.Join(r.disk, "log")
		}
		brokers = append(brokers, create(id, dir))
	}
	for _, b := range brokers {
		must(t, b.Launch())
	}
	r.victim = brokers[faulty-1]

	var err error
	r.client, err = kgo.NewClient(kgo.SeedBrokers(r.addresses(clientPort, 1, 2)...), kgo.MetadataMinAge(100*time.Millisecond))
	must(t, err)
	t.Cleanup(r.client.Close)
	r.admin = kadm.NewClient(r.client)

	r.eventually(func() error {
		m, err := r.admin.Metadata(t.Context())
		if err == nil && len(m.Brokers) < size {
			return fmt.Errorf("only %d brokers have started", len(m.Brokers))
		}
		return err
	})
	return r
}

func (r *rig) addresses(port int, ids ...int) (list []string) {
	for _, id := range ids {
		list = append(list, r.net.Address(id, port))
	}
	return list
}

func hasRole(role string) bool { return slices.Contains(strings.Split(*roles, ","), role) }

func (r *rig) bootstrap() string {
	ids := []int{1, 2}
	if hasRole("bootstrap") {
		ids = []int{faulty, 1, 2}
	}
	return strings.Join(r.addresses(clientPort, ids...), ",")
}

// prepare creates the topics of an application, and returns the argument for its program.
func (r *rig) prepare(a app) string {
	layout := [][]int32{{1, 2, faulty}, {2, faulty, 1}, {1, faulty, 2}}
	if hasRole("leader") {
		layout[2] = []int32{faulty, 1, 2}
	}
	if a.has("single") {
		layout = slices.Repeat(layout[2:], partitionCount)
	}

	name := string(a)
	r.createTopic(name, layout)
	if a.has("view") {
		r.sluice("topic", "create", name+".out", "-c", "view.source="+name, "-c", "view.filter=value != 'none'")
	}
	group := r.keyOf(name, r.admin.FindGroupCoordinators)
	return strings.Join([]string{name, group, r.keyOf(name, r.admin.FindTxnCoordinators)}, ",")
}

func (r *rig) createTopic(name string, layout [][]int32) {
	topic := kmsg.CreateTopicsRequestTopic{Topic: name, NumPartitions: -1, ReplicationFactor: -1}
	for p, replicas := range layout {
		assignment := kmsg.CreateTopicsRequestTopicReplicaAssignment{Partition: int32(p), Replicas: replicas}
		topic.ReplicaAssignment = append(topic.ReplicaAssignment, assignment)
	}
	req := kmsg.NewPtrCreateTopicsRequest()
	req.Topics = append(req.Topics, topic)
	resp, err := req.RequestWith(r.t.Context(), r.client)
	must(r.t, err)
	must(r.t, kerr.ErrorForCode(resp.Topics[0].ErrorCode))
}

// awaitTopics waits until the bootstrap servers know the topics. A kafka-go group that joins earlier never gets a partition.
func (r *rig) awaitTopics(selected []app) {
	req := kmsg.NewPtrMetadataRequest()
	for _, a := range selected {
		req.Topics = append(req.Topics, kmsg.MetadataRequestTopic{Topic: new(string(a))})
	}

	for id := 1; id <= voters; id++ {
		r.eventually(func() error {
			resp, err := req.RequestWith(r.t.Context(), r.client.Broker(id))
			if err != nil {
				return err
			}
			for _, topic := range resp.Topics {
				err = errors.Join(err, kerr.ErrorForCode(topic.ErrorCode))
			}
			return err
		})
	}
}

// keyOf returns a group or a transactional id that the faulty broker coordinates if, and only if, it has that role.
func (r *rig) keyOf(prefix string, find func(context.Context, ...string) kadm.FindCoordinatorResponses) (key string) {
	var candidates []string
	for letter := 'a'; letter <= 'z'; letter++ {
		candidates = append(candidates, prefix+"-"+string(letter))
	}

	r.eventually(func() error {
		if err := r.preferredLeaders(); err != nil {
			return err
		}
		for _, found := range find(r.t.Context(), candidates...).Sorted() {
			if found.Err == nil && (found.NodeID == faulty) == hasRole("coordinator") {
				key = found.Name
				return nil
			}
		}
		return errors.New("no key has the wanted coordinator")
	})
	return key
}

// partitions lists all partitions, except those of views.
func (r *rig) partitions() (all []kadm.PartitionDetail) {
	topics, err := r.admin.ListTopicsWithInternal(r.t.Context())
	must(r.t, err)

	topics.EachPartition(func(p kadm.PartitionDetail) {
		if !strings.HasSuffix(p.Topic, ".out") {
			all = append(all, p)
		}
	})
	return all
}

// preferredLeaders returns an error, and requests elections, unless each partition's first replica leads it.
func (r *rig) preferredLeaders() error {
	for _, p := range r.partitions() {
		if p.Leader != p.Replicas[0] {
			_, err := r.admin.ElectLeaders(r.t.Context(), kadm.ElectPreferredReplica, nil)
			return errors.Join(err, fmt.Errorf("%s-%d has leader %d of %v", p.Topic, p.Partition, p.Leader, p.Replicas))
		}
	}
	return nil
}

func (r *rig) sluice(args ...string) {
	r.t.Helper()
	run(r.t, cluster.Binary(r.t), append(args, "-b", r.net.Address(1, clientPort))...)
}

func (r *rig) eventually(check func() error) {
	r.t.Helper()
	must(r.t, until(time.Now().Add(patience), check))
}

// until repeats a check until it passes, and returns its last error at the deadline.
func until(deadline time.Time, check func() error) error {
	for {
		if err := check(); err == nil || time.Now().After(deadline) {
			return err
		}
		time.Sleep(250 * time.Millisecond)
	}
}

func run(t *testing.T, name string, args ...string) {
	t.Helper()
	if out, err := exec.Command(name, args...).CombinedOutput(); err != nil {
		t.Fatalf("%s %v: %v\n%s", name, args, err, out)
	}
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}
