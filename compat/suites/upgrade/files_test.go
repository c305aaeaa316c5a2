package upgrade

import (
	"crypto/x509"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/sluicelog/sluice/compat/rigs/cluster"
	"github.com/sluicelog/sluice/compat/rigs/site"
	"github.com/sluicelog/sluice/kafkaproto/isolate"
	"github.com/sluicelog/sluice/kafkaproto/ports"
	"github.com/sluicelog/sluice/kafkaproto/testcert"
)

// lastOnAllInterfaces is n of the last release 0.n whose default listener binds all interfaces.
const lastOnAllInterfaces = 12

// everyFile ends each file. Its last two settings only save time.
const everyFile = `
node.id=$id
log.dirs=$data
sluice.seeds=$seeds
sluice.peer.secret.file=$secret
offsets.topic.num.partitions=3
group.initial.rebalance.delay.ms=0
`

// A fileForm is a properties file for three brokers.
type fileForm struct {
	name, file string
	// local means that the brokers name each other localhost. Otherwise they use an address that other machines could reach.
	local bool
	tls   bool
}

// fileForms begin with the two files of docs/operate/deploy.md in release 0.12.
var fileForms = []fileForm{
	{name: "one machine", local: true, file: `
broker.rack=rack-$id
listeners=PLAINTEXT://localhost:$client
advertised.listeners=PLAINTEXT://localhost:$client
sluice.peer.listener=localhost:$peer
sluice.http.listeners=localhost:$http
default.replication.factor=3`},

	{name: "three machines", file: `
broker.rack=zone-$id
listeners=PLAINTEXT://:$client
advertised.listeners=PLAINTEXT://$host:$client
sluice.peer.listener=:$peer
sluice.peer.advertised=$host:$peer
sluice.http.listeners=
sluice.http.monitoring.listeners=:$http
default.replication.factor=3`},

	// Kafka's older key moves only the port. The hosts of both listeners, and the replication factor, are the defaults.
	{name: "no listeners", file: `
port=$client
sluice.http.listeners=`},

	{name: "TLS for clients only", tls: true, file: `
listeners=SSL://:$client
advertised.listeners=SSL://$host:$client
ssl.keystore.location=$keystore
sluice.peer.listener=:$peer
sluice.peer.advertised=$host:$peer
sluice.http.listeners=
default.replication.factor=3`},
}

// With unchanged files, a cluster stays whole, keeps its topics and gives a group each record once.
func TestFilesThroughAnUpgradeAndARollback(t *testing.T) {
	t.Parallel()
	for _, d := range fileForms {
		t.Run(d.name, func(t *testing.T) {
			t.Parallel()
			previous, current := release(t, lastOnAllInterfaces), cluster.Binary(t)
			s := d.start(t, previous)

			var topics []string
			checkpoint := func() {
				t.Helper()
				s.Healthy()
				step := len(topics)
				topics = append(topics, fmt.Sprint("orders-", step))
				s.Sluice("topic create -p 1 " + topics[step])
				s.Healthy()

				var want []string
				for _, topic := range topics {
					record := fmt.Sprint(topic, ":", step)
					s.Sluice("produce "+topic, record)
					want = append(want, record)
				}

				got := strings.Fields(s.Sluice("consume -e -g billing " + strings.Join(topics, " ")))
				slices.Sort(got)
				if !slices.Equal(got, want) {
					t.Fatalf("the group read %v, want %v", got, want)
				}
			}

			checkpoint()
			for _, binary := range []string{current, previous} {
				for _, b := range s.Brokers {
					b.SetBinary(binary)
					b.Restart()
					checkpoint()
				}
			}
		})
	}
}

// start starts three brokers of a release from the file.
func (d fileForm) start(t *testing.T, binary string) *site.Site {
	host := "localhost"
	if !d.local {
		host = outerAddress(t)
	}

	ca := testcert.NewCA(t)
	identity := ca.Issue(t, "broker", func(c *x509.Certificate) {
		if ip := net.ParseIP(host); ip != nil {
			c.IPAddresses = append(c.IPAddresses, ip)
		}
	})
	secret := filepath.Join(t.TempDir(), "peer.secret")
	site.Must(t, os.WriteFile(secret, []byte("the secret of the brokers"), 0o600))

	var seeds []string
	clientPorts := []int{portPair(t), portPair(t), portPair(t)}
	for _, port := range clientPorts {
		seeds = append(seeds, net.JoinHostPort(host, strconv.Itoa(port+1)))
	}

	s := site.Of(t)
	for i, port := range clientPorts {
		b := cluster.New(t, cluster.Options{Binary: binary, Address: net.JoinHostPort(host, strconv.Itoa(port)), ReadyWithin: site.Patience})
		values := map[string]string{
			"id": strconv.Itoa(i + 1), "host": host, "data": b.DataDir(), "seeds": strings.Join(seeds, ","),
			"client": strconv.Itoa(port), "peer": strconv.Itoa(port + 1), "http": strconv.Itoa(ports.Free(t, 1)[0]),
			"secret": secret, "keystore": identity.File,
		}
		b.UseFile(os.Expand(d.file+everyFile, func(name string) string { return values[name] }))
		s.Brokers = append(s.Brokers, b)
	}
	s.Start()

	if d.tls {
		return s.With("--tls-ca", ca.File)
	}
	return s
}

// portPair returns a free port whose successor, the default for the peers, is free too.
func portPair(t *testing.T) int {
	for {
		if pair := ports.Free(t, 2); pair[1] == pair[0]+1 {
			return pair[0]
		}
	}
}

// outerAddress returns an address of this machine on which a listener on loopback cannot be reached.
func outerAddress(t *testing.T) string {
	all, err := net.InterfaceAddrs()
	site.Must(t, err)
	for _, a := range all {
		if n, ok := a.(*net.IPNet); ok && n.IP.To4() != nil && n.IP.IsGlobalUnicast() {
			return n.IP.String()
		}
	}

	isolate.SkipUnlessRequired(t, "this machine has no address but loopback")
	return ""
}
