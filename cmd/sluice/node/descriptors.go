package node

import (
	"context"
	"time"

	"github.com/sluicelog/sluice/kafkaproto/capacity"
	budget "github.com/sluicelog/sluice/kafkaproto/memory"
	"github.com/sluicelog/sluice/log/vfs"
)

const (
	// Package transport lets handshakes wait on the peer port, and has four connections in each direction to each peer.
	peerHandshakes, socketsPerPeer = 128, 8
	// filesPerSegment counts the log file of a sealed segment and its indexes.
	filesPerSegment = 4
)

// fileLimit is how many descriptors the process may hold, or 0 if that is unknown. Its methods divide them.
type fileLimit int

// part returns one descriptor in n, within bounds.
func (l fileLimit) part(n, least, most int) int {
	if l == 0 {
		return most
	}
	return min(max(int(l)/n, least), most)
}

// spare is for the journal, object storage and files that are open for a moment.
func (l fileLimit) spare() int { return l.part(16, 64, 1024) }

// backlog is for the connections that a port shared with peers has not passed on yet.
func (l fileLimit) backlog() int { return l.part(16, 64, 4096) }

// clients returns how many Kafka connections fit beside the reserved descriptors, or 0 for any number. Some always fit, so
// that an operator can connect.
func (l fileLimit) clients(reserved int) int {
	return max(int(l)-l.spare()-reserved, (int(l)+15)/16)
}

// logFiles is the descriptors that the logs need. Node.serverMu guards it.
type logFiles struct {
	logs, sealed int
	opening      bool // logs includes some that are not open yet
}

// count leaves out the files that the store refuses to open.
func (f logFiles) count(maxOpenFiles int, limit fileLimit) int {
	mostSealed, mostLogs := openFiles(maxOpenFiles, int(limit))
	return min(f.logs, mostLogs) + min(f.sealed, mostSealed)
}

// httpConns returns the limit on the connections of each HTTP port, and the number of ports.
func (n *Node) httpConns() (each, ports int) {
	const key = "sluice.http.max.connections"
	h := n.o.Static.HTTP()
	each, ports = int(n.config.Layers().BrokerNumber(key)), len(h.Listeners)+len(h.MonitoringListeners)+len(h.RegistryListeners)
	if _, _, set := n.o.Static.Lookup(key); !set {
		each = fileLimit(vfs.FileLimit()).part(8*max(ports, 1), 16, each)
	}
	return each, ports
}

// openingLogs takes descriptors from the clients before logs are opened. A call with 0 follows when they are open.
func (n *Node) openingLogs(count int) {
	n.serverMu.Lock()
	defer n.serverMu.Unlock()
	n.files = logFiles{n.files.logs + count, n.files.sealed, count > 0}
	n.applyCapacityLocked()
}

// countLogFiles follows new segments and deleted logs. It returns the time until its next call.
func (n *Node) countLogFiles(context.Context) time.Duration {
	logs, sealed := n.store.Logs(), 0
	for _, l := range logs {
		sealed += filesPerSegment * max(l.Segments()-1, 0)
	}
	n.serverMu.Lock()
	defer n.serverMu.Unlock()
	if !n.files.opening {
		n.files = logFiles{logs: len(logs), sealed: sealed}
		n.applyCapacityLocked()
	}
	return progressInterval
}

func (n *Node) applyCapacityLocked() {
	if n.server == nil {
		return
	}
	limit := fileLimit(vfs.FileLimit())
	each, ports := n.httpConns()
	reserved := n.files.count(n.config.Broker().MaxOpenFiles, limit) + each*ports
	if n.cluster != nil {
		reserved += peerHandshakes + socketsPerPeer*(len(n.controller.Image().Nodes())-1)
		if n.cluster.shared.listener.Name != "" {
			reserved += limit.backlog()
		}
	}
	n.server.SetCapacity(limit.clients(reserved), "the open file limit (ulimit -n)")
	n.server.SetConnMemory(budget.Limit()/2, "sluice.memory.limit.bytes")
}

// connectionCapacity reports the limits on connections, once the server exists.
func (n *Node) connectionCapacity(sink capacity.Sink) {
	n.serverMu.Lock()
	defer n.serverMu.Unlock()
	if n.server != nil {
		n.server.Capacity(sink)
	}
}
