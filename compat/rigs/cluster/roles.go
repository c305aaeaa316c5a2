package cluster

import (
	"fmt"
	"net"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// NewSeparate creates dedicated controllers and brokers as Kafka's production layout configures them, without starting
// them. The brokers have the ids from 1, and the controllers follow. A controller's Address is its controller listener.
func NewSeparate(t testing.TB, controllers, brokers int, o Options) (controllerNodes, brokerNodes []*Broker) {
	t.Helper()
	var addresses, voters []string
	for i := range brokers + controllers {
		if addresses = append(addresses, FreeAddress(t)); i >= brokers {
			voters = append(voters, fmt.Sprint(i+1, "@", addresses[i]))
		}
	}
	var all []*Broker
	for i, address := range addresses {
		own, http := o, FreeAddress(t)
		role := []string{"process.roles=broker"}
		if i >= brokers {
			role = []string{"process.roles=controller", "listeners=CONTROLLER://" + address}
		}
		own.Address, own.SharedPort = address, true
		own.Overrides = slices.Concat(role, []string{
			fmt.Sprint("node.id=", i+1), "controller.listener.names=CONTROLLER", "controller.quorum.voters=" + strings.Join(voters, ","),
			"sluice.http.listeners=" + http,
		}, o.Overrides)
		b := New(t, own)
		b.http, b.peer = http, address
		all = append(all, b)
	}
	return all[brokers:], all[:brokers:brokers]
}

// servesKafka reports whether a connection gets a response to ApiVersions.
func servesKafka(c net.Conn) bool {
	if c.SetDeadline(time.Now().Add(time.Second)) != nil {
		return false
	}
	_, err := c.Write(kmsg.NewRequestFormatter().AppendRequest(nil, kmsg.NewPtrApiVersionsRequest(), 1))
	if err == nil {
		_, err = c.Read(make([]byte, 4096))
	}
	return err == nil
}

// Override adds a setting, as key=value, from the node's next start on.
func (b *Broker) Override(setting string) {
	b.options.Overrides = append(slices.Clone(b.options.Overrides), setting)
}
