package api

import (
	"cmp"
	"net"
	"slices"
	"strconv"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicelog/sluice/cmd/sluice/calls"
	"github.com/sluicelog/sluice/controller/acl"
	"github.com/sluicelog/sluice/controller/config"
	"github.com/sluicelog/sluice/controller/meta"
	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/kafkaproto/server"
)

// controllerKeys are the APIs of a controller listener (KIP-919). None of them reads or writes a partition or a group.
var controllerKeys = []kmsg.Key{
	kmsg.SASLHandshake, kmsg.ApiVersions, kmsg.CreateTopics, kmsg.DeleteTopics, kmsg.DescribeACLs, kmsg.CreateACLs, kmsg.DeleteACLs,
	kmsg.DescribeConfigs, kmsg.AlterConfigs, kmsg.SASLAuthenticate, kmsg.CreatePartitions, kmsg.CreateDelegationToken,
	kmsg.RenewDelegationToken, kmsg.ExpireDelegationToken, kmsg.DescribeDelegationToken, kmsg.ElectLeaders,
	kmsg.IncrementalAlterConfigs, kmsg.AlterPartitionAssignments, kmsg.ListPartitionReassignments, kmsg.DescribeClientQuotas,
	kmsg.AlterClientQuotas, kmsg.DescribeUserSCRAMCredentials, kmsg.AlterUserSCRAMCredentials, kmsg.DescribeQuorum,
	kmsg.UpdateFeatures, kmsg.DescribeCluster, kmsg.UnregisterBroker, kmsg.ListConfigResources, kmsg.AddRaftVoter,
	kmsg.RemoveRaftVoter, kmsg.UnregisterController,
}

// controllerEndpoint is this node's controller listeners.
type controllerEndpoint struct {
	first string   // the listener that peers use too, or ""
	names []string // of all
	rows  []Row
}

func newControllerEndpoint(s *config.Static, all []Row) controllerEndpoint {
	var e controllerEndpoint
	if l, ok := s.ControllerListener(); ok {
		e.first = l.Name
		e.names = append(e.names, l.Name)
	}
	further, _ := s.FurtherControllerListeners() // The node logs the error.
	for _, l := range further {
		e.names = append(e.names, l.Name)
	}

	e.rows = slices.DeleteFunc(slices.Clone(all), func(r Row) bool {
		return !slices.Contains(controllerKeys, kmsg.Key(r.Key))
	})
	return e
}

func (e *controllerEndpoint) serves(c *server.Conn) bool {
	if len(e.names) == 0 {
		return false
	}
	_, delegated := c.NetConn().(delegatedConn)
	return !delegated && slices.Contains(e.names, c.Listener().Name)
}

// offeredOn returns the APIs of a connection's listener.
func (b *Broker) offeredOn(c *server.Conn) []Row {
	if b.controllerEndpoint.serves(c) {
		return b.controllerEndpoint.rows
	}
	return b.offered()
}

// checkAnonymous keeps an unauthenticated controller listener from bypassing the security of the client listeners. Such
// a listener is common, because peers authenticate each other with a secret.
func (b *Broker) checkAnonymous(r *Request) error {
	if !b.controllerEndpoint.serves(r.Conn) || r.Conn.Listener().UsesSASL() || r.Info().login.identity.Load() != nil {
		return nil
	}
	secured, reachable := false, r.Conn.RemoteIP().IsLoopback()
	for _, l := range b.Config.Broker().Listeners {
		secured, reachable = secured || l.Protocol != server.Plaintext, reachable || !config.Local(l.Addr())
	}
	for _, n := range b.Controller.Image().Brokers() {
		for _, e := range n.Endpoints {
			secured = secured || e.Protocol != server.Plaintext
			reachable = reachable || n.ID != b.NodeID && !config.Local(net.JoinHostPort(e.Host, "0"))
		}
	}
	switch {
	case secured:
		return kafkaproto.Faultf(kerr.ClusterAuthorizationFailed, "the brokers use TLS or SASL, so the controller listener rejects "+
			"anonymous clients: use --bootstrap-server, or configure SASL or client certificates on listener %s", r.Conn.Listener().Name)
	case !reachable:
		return kafkaproto.Faultf(kerr.ClusterAuthorizationFailed, "no broker accepts anonymous clients from other machines, so "+
			"the controller listener does not either")
	}
	return nil
}

// admitAnonymous applies checkAnonymous. A client sends ApiVersions and DescribeCluster first, and the latter reports the reason.
func (b *Broker) admitAnonymous(r *Request) bool {
	if key := kmsg.Key(r.Key); key == kmsg.ApiVersions || key == kmsg.DescribeCluster {
		return true
	}
	err := b.checkAnonymous(r)
	if err != nil {
		b.refuse(r, *kafkaproto.Message(err))
	}
	return err == nil
}

// authorizeControllers guards DescribeCluster on a controller listener, where Kafka requires Alter.
func (r *Request) authorizeControllers() error {
	if !r.broker.controllerEndpoint.serves(r.Conn) {
		return nil
	}
	return r.check(acl.Alter, acl.Cluster())
}

// controllers lists the nodes with the controller role at the addresses of their controller listeners.
// The metadata has only the first listener of each. So a further listener names only this node, which forwards requests.
func (b *Broker) controllers(c *server.Conn) []brokerAddress {
	if c.Listener().Name != b.controllerEndpoint.first {
		return []brokerAddress{b.furtherControllerAddress(c)}
	}

	var all []brokerAddress
	for _, n := range b.Controller.Image().Nodes() {
		a := brokerAddress{id: int32(n.ID), listed: true}
		host, port, _ := net.SplitHostPort(n.Peer) // An invalid address has no port.
		if number, err := strconv.ParseUint(port, 10, 16); err == nil && n.Role != meta.RoleBroker {
			a.host, a.port = host, int32(number)
		} else if n.ID == b.NodeID {
			a.host, a.port = b.Advertise(c)
		} else {
			continue
		}
		all = append(all, a)
	}
	return all
}

// furtherControllerAddress returns this node's address for a client on a controller listener that peers do not use.
func (b *Broker) furtherControllerAddress(c *server.Conn) brokerAddress {
	a := brokerAddress{id: int32(b.NodeID), listed: true}
	a.host, a.port = b.Advertise(c)
	if l, ok := b.Config.Static().AdvertisedListener(c.Listener().Name); ok {
		a.host = l.Host
		a.port = cmp.Or(l.Port, a.port)
	}
	return a
}

func (b *Broker) dedicatedControllers(*Request, []calls.Controller) (all []calls.Controller) {
	leader := b.Controller.Leadership().Leader
	for _, n := range b.Controller.Image().Nodes() {
		if !n.IsBroker() {
			up := !n.Fenced && b.hears(n.ID)
			all = append(all, calls.Controller{ID: int32(n.ID), Address: n.Peer, Rack: n.Rack, Up: up, Active: up && n.ID == leader})
		}
	}
	return all
}

// hears is stricter than up, which takes every node to be up while this broker reaches no majority of them.
func (b *Broker) hears(n kafkaproto.NodeID) bool {
	return n == b.NodeID || (b.Peers != nil && b.Peers.Alive(n))
}

// runs is up, except for a fenced node that this broker does not hear. Otherwise one of two nodes could never be unregistered.
func (b *Broker) runs(id kafkaproto.NodeID) bool {
	n := b.Controller.Image().Node(id)
	return b.up(id) && (n != nil && !n.Fenced || b.hears(id))
}

// autoCreated describes a topic that a Metadata request creates. As in Kafka, the defaults in this broker's
// configuration take precedence over those of a dedicated controller.
func (b *Broker) autoCreated(name string) meta.NewTopic {
	t := meta.NewTopic{Name: name, Partitions: -1, Replication: -1}
	img, layers := b.Controller.Image(), b.Config.Layers()
	if len(img.Brokers()) == len(img.Nodes()) {
		return t
	}
	if _, _, set := b.Config.Static().Lookup("num.partitions"); set {
		t.Partitions = int32(layers.BrokerNumber("num.partitions"))
	}
	if _, _, set := b.Config.Static().Lookup("default.replication.factor"); set {
		t.Replication = int16(layers.BrokerNumber("default.replication.factor"))
	}
	return t
}
