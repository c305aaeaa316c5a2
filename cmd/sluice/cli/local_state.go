package cli

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"strconv"
	"time"
)

// What a local cluster keeps in its directory, beside broker-N and broker-N.log.
const (
	localFile = "local.json"
	localLock = "local.lock"
)

// localState is local.json.
type localState struct {
	Version int `json:"version"` // 1
	// Founders is how many brokers, the first, have founded the cluster; the others joined.
	Founders  int           `json:"founders"`
	Overrides []string      `json:"overrides"` // key=value, for all brokers
	Brokers   []localBroker `json:"brokers"`   // 1, 2, ...
	// InternalPartitions is the partition count of the coordinators' topics; 0 means the brokers' defaults.
	InternalPartitions int `json:"internal_partitions,omitempty"`
}

// localBroker is one broker, and its process as long as it runs.
type localBroker struct {
	Broker  int     `json:"broker"` // its node.id
	Port    int     `json:"port"`
	Process process `json:"process"`
}

// The ports of a broker: for clients one behind the other, as Kafka's guides have them, then those for
// peers and for HTTP.
const (
	peerPorts = 100
	httpPorts = 200
)

func loopback(port int) string { return net.JoinHostPort("127.0.0.1", strconv.Itoa(port)) }

func (b *localBroker) address() string { return loopback(b.Port) }
func (b *localBroker) peer() string    { return loopback(b.Port + peerPorts) }
func (b *localBroker) http() string    { return loopback(b.Port + httpPorts) }

func (l *local) data(b *localBroker) string {
	return filepath.Join(l.dir, fmt.Sprint("broker-", b.Broker))
}

func (l *local) log(b *localBroker) string { return l.data(b) + ".log" }

// bootstrap are the addresses of all brokers.
func (l *local) bootstrap() []string {
	var out []string
	for i := range l.state.Brokers {
		out = append(out, l.state.Brokers[i].address())
	}
	return out
}

// load reads local.json; that it is not there is exitNotFound.
func (l *local) load() error {
	name := filepath.Join(l.dir, localFile)
	text, err := os.ReadFile(name)
	if errors.Is(err, os.ErrNotExist) {
		return noLocal(l.dir)
	}
	if err != nil {
		return fmt.Errorf("read the cluster's state: %w", err)
	}
	bad := "not a valid \"sluice local\" state file"
	if err := json.Unmarshal(text, &l.state); err != nil {
		return failf(exitFailed, "%s is %s (%w); stop any running brokers and remove the directory", name, bad, err)
	}
	ok := l.state.Version == 1 && len(l.state.Brokers) > 0 && l.state.Founders > 0 &&
		l.state.Founders <= len(l.state.Brokers)
	for i, b := range l.state.Brokers {
		ok = ok && b.Broker == i+1 && b.Port > 0 && b.Port+httpPorts < 1<<16
	}
	if !ok {
		return failf(exitFailed, "%s is %s; stop any running brokers and remove the directory", name, bad)
	}
	return nil
}

// save writes local.json whole.
func (l *local) save() error {
	var b bytes.Buffer
	if err := writeJSON(&b, l.state, "  "); err != nil {
		return err
	}
	name := filepath.Join(l.dir, localFile)
	if err := os.WriteFile(name+".tmp", b.Bytes(), 0o644); err != nil {
		return fmt.Errorf("write the cluster's state: %w", err)
	}
	if err := os.Rename(name+".tmp", name); err != nil {
		return fmt.Errorf("write the cluster's state: %w", err)
	}
	return nil
}

// accepts tells whether somebody on this machine accepts connections at an address.
func accepts(addr string) bool {
	conn, err := net.DialTimeout("tcp", addr, time.Second)
	if err != nil {
		return false
	}
	_ = conn.Close() // nothing was said
	return true
}
