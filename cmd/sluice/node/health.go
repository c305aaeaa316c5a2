package node

import (
	"cmp"
	"fmt"
	"net"
	"slices"
	"strconv"
	"strings"

	"github.com/sluicelog/sluice/cmd/sluice/web/admin"
	"github.com/sluicelog/sluice/controller/group"
	"github.com/sluicelog/sluice/controller/meta"
	"github.com/sluicelog/sluice/controller/quorum"
	"github.com/sluicelog/sluice/kafkaproto/clock"
	"github.com/sluicelog/sluice/log/store"
)

// startAdmin opens the HTTP listener, before recovery, so that /readyz can tell of it. At the
// default address a second broker on the same machine does without one, instead of not starting; an
// address that was asked for must be had.
func (n *Node) startAdmin() error {
	h := n.o.Static.HTTP()
	access, err := n.httpAccess(h)
	if err != nil {
		return err
	}
	o := admin.Options{
		Addrs: n.config.Broker().HTTPListeners, Logger: n.o.Logger.With("component", "http"),
		Network: n.o.Machine.Network, Version: n.o.Version, State: n.health, Problems: n.allProblems, Restart: n.restart, Records: n.config.Broker().HTTPRecords,
		MonitoringAddrs: h.MonitoringListeners, Access: access, KeyMaterial: n.keys.status,
		MonitoringOnly: n.o.Static.IsDedicatedController(), BasePath: h.BasePath,
	}
	if o.Console, err = consoleOptions(n.o.Static, n.o.Machine.Network); err != nil {
		return err
	}
	access.SingleSignOn.Probe()
	n.logins.signOn = access.SingleSignOn
	n.openHTTP = n.unsecuredHTTP(access, slices.Concat(o.Addrs, h.RegistryListeners))
	n.admin = admin.New(o)
	err = n.admin.Start()
	_, layer, set := n.o.Static.Lookup("sluice.http.listeners")
	if asked := set && layer != imageLayer; err == nil || asked || len(n.admin.Addrs()) > 0 {
		return err
	}
	n.o.Logger.Warn("metrics and health endpoints are disabled: " + err.Error())
	o.Addrs = nil
	n.openHTTP = n.unsecuredHTTP(access, h.RegistryListeners)
	n.admin = admin.New(o)
	return n.admin.Start()
}

// imageLayer is the name under which the command line passes the defaults of Sluice's images.
const imageLayer = "image"

// HTTPAddrs are the bound addresses of the HTTP listener; none when there is none.
func (n *Node) HTTPAddrs() []net.Addr { return n.admin.Addrs() }

// phase is where a broker is that does not serve.
type phase struct {
	state admin.BrokerState
	check admin.Check
}

// enter makes /readyz answer 503 and tell of the phase.
func (n *Node) enter(state admin.BrokerState, name, doing string) {
	n.phase.Store(&phase{state, admin.Check{Name: name, Problem: doing}})
}

// running ends the start: from here on every part can be asked for its health, and is counted.
func (n *Node) running() {
	src := &admin.Source{
		Broker: n.broker, Groups: n.groups, Server: n.server, Connections: &n.connections,
		Store: n.store, Metadata: metadataLog(n.store), Address: n.address(), Replication: &n.replication,
		Connect: n.openGateway().Connect,
	}
	if n.cluster != nil {
		src.Peers = n.cluster.tcp.Stats
	}
	n.ignored.start(n.broker, n.o.Warnings)
	n.served = clock.System.Now()
	n.admin.Serve(src)
	n.phase.Store(nil)
}

func metadataLog(s *store.Store) *store.Log {
	id, _ := quorum.MetadataPartition()
	for _, l := range s.Logs() {
		if l.ID() == id {
			return l
		}
	}
	panic("node: the controller is open, but the store has no metadata log")
}

// address is where this broker is reached: as advertised, else where its first listener is bound.
func (n *Node) address() string {
	cfg := n.config.Broker()
	for _, l := range cfg.Advertised {
		if l.Host != "" {
			return net.JoinHostPort(l.Host, strconv.Itoa(int(l.Port)))
		}
	}
	for _, l := range cfg.Listeners {
		if a := n.listened[l.Name]; a != nil {
			return a.String()
		}
	}
	if n.o.Static.IsDedicatedController() {
		return n.cluster.peer
	}
	return ""
}

// health is what /readyz answers.
func (n *Node) health() admin.State { return n.readiness(n.behind) }

// readiness calls behind until the replicas have caught up once.
func (n *Node) readiness(behind func() string) admin.State {
	if p := n.phase.Load(); p != nil {
		return admin.State{Broker: p.state, Checks: []admin.Check{p.check}}
	}
	member := []admin.Check{{Name: "metadata", Problem: problem(n.controller.Err())}}
	if n.cluster != nil {
		member = n.membershipChecks(behind)
	}
	return admin.State{Broker: admin.Running, Checks: slices.Concat([]admin.Check{{Name: "listeners"}}, member, []admin.Check{
		{Name: "partitions", Note: n.partitionsNote()},
		{Name: "offsets", Problem: cmp.Or(problem(n.groups.Unreadable()), problem(n.broker.Shares.Unreadable()), n.offsetsProblem()),
			Note: n.offsetsNote()},
		{Name: "transactions", Problem: problem(n.broker.Txns.Unreadable()), Note: n.prepared.note()},
		{Name: "data directory", Problem: problem(n.store.Err())},
	}, n.declared.checks(), n.logins.checks(), n.authorizerChecks())}
}

// problem is the text of a failed check, or "" if err is nil.
func problem(err error) string {
	if err == nil {
		return ""
	}
	return err.Error()
}

// offsetsProblem says which groups cannot be served yet. It is a matter of the start: a partition
// that is loaded again later, or is made later, answers its clients itself. One whose log is not
// usable will not be loaded, and must not keep the others from being served.
func (n *Node) offsetsProblem() string {
	if n.offsetsLoaded.Load() {
		return ""
	}
	topic := n.controller.Image().Topic(group.OffsetsTopic)
	usable := n.usable(topic)
	if loaded := n.groups.Counters().Loaded.Load(); loaded < usable {
		return fmt.Sprintf("%d of %d partitions of %s are loaded", loaded, usable, group.OffsetsTopic)
	}
	n.offsetsLoaded.Store(true)
	return ""
}

// partitionsNote tells of partitions that are not served here though their replicas are: the others are.
func (n *Node) partitionsNote() string {
	if count, err := n.parts.Unopened(); err != nil {
		return fmt.Sprintf("%d failed to open and will be retried: %v", count, err)
	}
	var first error
	offline := 0
	for _, p := range n.engine.All() {
		if err := p.Offline(); err != nil {
			offline++
			first = cmp.Or(first, err)
		}
	}
	if offline == 0 {
		return ""
	}
	return fmt.Sprintf("%d offline; the first: %v", offline, first)
}

// offsetsNote names the partitions of the offsets topic that cannot be used: their groups have no
// coordinator, and the others are served.
func (n *Node) offsetsNote() string {
	topic := n.controller.Image().Topic(group.OffsetsTopic)
	if topic == nil {
		return ""
	}
	var offline []string
	for i := range topic.Partitions {
		if p := n.engine.Get(topic.Name, int32(i)); p != nil && p.Offline() != nil {
			offline = append(offline, strconv.Itoa(i))
		}
	}
	switch len(offline) {
	case 0:
		return ""
	case 1:
		return fmt.Sprintf("partition %s of %s is offline", offline[0], group.OffsetsTopic)
	}
	const shown = 10
	more := ""
	if len(offline) > shown {
		more = fmt.Sprintf(" and %d more", len(offline)-shown)
	}
	return fmt.Sprintf("partitions %s%s of %s are offline", strings.Join(offline[:min(shown, len(offline))], ", "), more,
		group.OffsetsTopic)
}

// usable counts the partitions of a topic that are led here and whose logs can be read.
func (n *Node) usable(t *meta.Topic) int64 {
	if t == nil {
		return 0
	}
	count := int64(0)
	for i := range t.Partitions {
		if p := n.engine.Get(t.Name, int32(i)); p != nil && p.Serving() {
			count++
		}
	}
	return count
}
