package security

import (
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"testing"
	"time"

	"github.com/sluicelog/sluice/compat/rigs/bubble"
	"github.com/sluicelog/sluice/compat/rigs/cluster"
	"github.com/sluicelog/sluice/compat/rigs/site"
	"github.com/sluicelog/sluice/controller/quorum"
)

const plaintextController = "listener.security.protocol.map=PLAINTEXT:PLAINTEXT,SSL:SSL,CONTROLLER:PLAINTEXT"

var peerUp = regexp.MustCompile(`"peer is up".*"node":(\d+),"addr".*"encrypted":(\w+)`)

// awaitEncrypted waits until the latest connections of the nodes to that many peers are all encrypted, or none is.
func awaitEncrypted(s *site.Site, want bool, peers int, nodes ...*cluster.Broker) {
	s.T.Helper()
	for _, node := range nodes {
		s.Eventually(func() error {
			latest := map[string]string{}
			for _, match := range peerUp.FindAllStringSubmatch(node.Output(), -1) {
				latest[match[1]] = match[2]
			}

			for _, encrypted := range latest {
				if encrypted == strconv.FormatBool(!want) {
					return fmt.Errorf("%s: encrypted, by node: %v", node.Address(), latest)
				}
			}
			if len(latest) != peers {
				return fmt.Errorf("%s has connected to %d nodes, want %d", node.Address(), len(latest), peers)
			}
			return nil
		})
	}
}

// The brokers accept peers on their plaintext client port, and the controllers have no TLS setting.
func TestPeersEncryptWithDedicatedControllers(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		o := cluster.Options{ReadyWithin: site.Patience, Overrides: []string{secretFile(t, "only"), plaintextController}}
		controllers, brokers := cluster.NewSeparate(t, 3, 2, o)
		for _, b := range brokers {
			b.Override(peerStores(t)[0])
			b.Override(fmt.Sprintf("listeners=PLAINTEXT://%s,SSL://%s", b.Address(), cluster.FreeAddress(t)))
		}
		nodes := append(controllers, brokers...)
		cluster.StartAll(t, nodes)

		s := site.Of(t, brokers...)
		s.Bootstrap = s.Servers()
		s.Await("", "topic create orders -p 1 -r 2 --if-not-exists")
		s.Produce("orders", 0, 10)
		awaitEncrypted(s, true, len(nodes)-1, nodes...)
	})
}

func TestPeersEncryptOnceATLSListenerIsAdded(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		c := startRolling(t, false, append(peerStores(t), secretFile(t, "only"), plaintextController)...)
		awaitEncrypted(c.Site, false, 2, c.nodes...)

		c.underLoad(func() {
			for i, b := range c.Brokers {
				c.Sluice(fmt.Sprintf("config set broker %d %s,SSL://%s", i+1, c.listeners[b], cluster.FreeAddress(t)))
				awaitEncrypted(c.Site, true, 2, b)
				c.awaitWrite()
			}
		})

		// A start reads the dynamic listeners only after it has called its peers.
		time.Sleep(2 * quorum.InviteEvery)
		logged := map[*cluster.Broker]int{}
		for _, b := range c.nodes {
			b.Kill()
			logged[b] = len(b.Output())
		}
		cluster.StartAll(t, c.nodes)
		c.Healthy()

		for _, b := range c.nodes {
			connections := peerUp.FindAllStringSubmatch(b.Output()[logged[b]:], -1)
			if len(connections) == 0 || slices.ContainsFunc(connections, func(match []string) bool { return match[2] != "true" }) {
				t.Errorf("%s after a full restart: want only encrypted connections: %q", b.Address(), connections)
			}
		}
	})
}
