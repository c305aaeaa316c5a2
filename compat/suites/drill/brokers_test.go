package drill

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"syscall"

	"github.com/sluicelog/sluice/compat/rigs/cluster"
	"github.com/sluicelog/sluice/compat/rigs/kafka"
)

const (
	clientPort = 9092
	peerPort   = 9093
	voters     = 3
)

// broker is a process of either system.
type broker interface {
	Launch() error
	Stop() error
	Kill()
	Signal(syscall.Signal)
	Running() bool
	PID() int
}

// settings returns what both systems share. The spare broker is in the rack of the faulty one.
func (r *rig) settings(id int, dir string) []string {
	return []string{
		fmt.Sprint("node.id=", id),
		"log.dirs=" + filepath.Join(dir, "data"),
		"broker.rack=" + "abcc"[id-1:id],
		"replica.selector.class=org.apache.kafka.common.replica.RackAwareReplicaSelector",
		"offsets.topic.num.partitions=12",
		"transaction.state.log.num.partitions=12",
		"share.coordinator.state.topic.num.partitions=12",
	}
}

func (r *rig) newSluice(id int, dir string) broker {
	secret := filepath.Join(r.t.TempDir(), "secret")
	must(r.t, os.WriteFile(secret, []byte("the-secret-of-the-cluster-of-the-drill"), 0o600))

	settings := r.settings(id, dir)
	if id == faulty && r.logDir != "" {
		settings = append(settings, "sluice.wal.dir="+r.logDir)
	}

	return cluster.New(r.t, cluster.Options{
		Address: r.net.Address(id, clientPort),
		Within:  r.net.Within(id),
		Overrides: append(settings,
			"sluice.peer.listener="+r.net.Address(id, peerPort),
			"sluice.seeds="+strings.Join(r.addresses(peerPort, 1, 2, 3), ","),
			"sluice.peer.secret.file="+secret,
			"sluice.balancer.enable=false"), // It would change the roles of the faulty broker.
	})
}

func (r *rig) newKafka(id int, dir string) broker {
	return kafka.New(r.t, kafka.Options{
		ID:       id,
		Address:  r.net.Address(id, clientPort),
		Voters:   r.addresses(peerPort, 1, 2, 3),
		Within:   r.net.Within(id),
		Settings: append(r.settings(id, dir), "min.insync.replicas=2"),
	})
}
