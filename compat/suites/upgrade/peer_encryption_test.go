package upgrade

import (
	"bytes"
	"fmt"
	"io"
	"net"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/sluicelog/sluice/compat/rigs/cluster"
	"github.com/sluicelog/sluice/compat/rigs/site"
	"github.com/sluicelog/sluice/kafkaproto/testcert"
)

// lastWithClearTextPeers is n of the last release 0.n that encrypts between nodes only if a setting says so.
const lastWithClearTextPeers = 12

const tappedValue = "a salary"

// wiretap forwards the connections between brokers, and counts the reads that contain tappedValue.
type wiretap struct {
	seen    atomic.Int64
	running sync.WaitGroup
}

func (w *wiretap) Write(b []byte) (int, error) {
	if bytes.Contains(b, []byte(tappedValue)) {
		w.seen.Add(1)
	}
	return len(b), nil
}

// before returns an address that leads to a broker's peer port. Its connections end with the brokers.
func (w *wiretap) before(t *testing.T, b *cluster.Broker) string {
	listener, err := net.Listen("tcp", cluster.FreeAddress(t))
	site.Must(t, err)
	t.Cleanup(func() { _ = listener.Close() })

	w.running.Go(func() {
		for {
			from, err := listener.Accept()
			if err != nil {
				return
			}
			to, err := net.Dial("tcp", b.Peer())
			if err != nil {
				_ = from.Close()
				continue
			}
			w.running.Go(func() { w.forward(from, to) })
			w.running.Go(func() { w.forward(to, from) })
		}
	})
	return listener.Addr().String()
}

func (w *wiretap) forward(from, to net.Conn) {
	_, _ = io.Copy(to, io.TeeReader(from, w)) // The brokers notice any error.
	_ = to.Close()
}

// newFleetWithSecret prepares three brokers that share a secret and have a keystore.
func newFleetWithSecret(t *testing.T, binary string) *fleet {
	secret := filepath.Join(t.TempDir(), "secret")
	site.Must(t, os.WriteFile(secret, []byte("the secret of the brokers"), 0o600))
	return &fleet{site.New(t, 3, cluster.Options{Binary: binary, Overrides: []string{
		"default.replication.factor=3", "sluice.peer.secret.file=" + secret,
		"ssl.keystore.location=" + testcert.NewCA(t).Issue(t, "broker").File,
	}})}
}

// startTapped starts three brokers that share a secret, have a TLS listener, and reach each other only through a wiretap.
func startTapped(t *testing.T, binary string) (*fleet, *wiretap) {
	tap := &wiretap{}
	t.Cleanup(tap.running.Wait)

	f := newFleetWithSecret(t, binary)

	var seeds []string
	for _, b := range f.Brokers {
		seeds = append(seeds, tap.before(t, b))
	}
	for i, b := range f.Brokers {
		b.Override("sluice.seeds=" + strings.Join(seeds, ","))
		b.Override("sluice.peer.advertised=" + seeds[i])
		b.Override(fmt.Sprintf("listeners=PLAINTEXT://%s,SSL://%s", b.Address(), cluster.FreeAddress(t)))
	}
	f.startAll()
	return f, tap
}

// A cluster whose clients use TLS stays whole while its peers begin and cease to encrypt.
func TestPeersEncryptAfterARollingUpgrade(t *testing.T) {
	t.Parallel()
	previous, current := cluster.BinaryOfRelease(t, released(t)[lastWithClearTextPeers-1]), cluster.Binary(t)
	f, tap := startTapped(t, previous)
	f.Sluice("topic create payroll -p 1 -c min.insync.replicas=3")

	written := 0
	write := func(when string, wantClearText bool) {
		t.Helper()
		f.Healthy()
		before := tap.seen.Load()
		f.Sluice("produce payroll -z none", tappedValue)
		written++
		if got := tap.seen.Load() > before; got != wantClearText {
			t.Errorf("%s: a record in clear text: %t, want %t", when, got, wantClearText)
		}
	}

	for round, binary := range []string{current, previous, current} {
		for i, b := range f.Brokers {
			f.replace(b, binary, false)
			allUpgraded := binary == current && i == len(f.Brokers)-1
			write(fmt.Sprintf("round %d, broker %d", round+1, i+1), !allUpgraded)

			if binary == current && i == 0 {
				f.Await(`open: listener peer .* needs no TLS; latest clients: .*node-3@`, "cluster health")
			}
		}
	}

	f.finalizeFrom(levelOf(t, previous))
	f.replace(f.Brokers[0], current, true)
	write("after finalizing", false)
	f.Expect(0, fmt.Sprintf(`^(%s\n){%d}$`, tappedValue, written), fmt.Sprint("consume payroll -q -n ", written))
}

// The previous release has not noted that the only TLS listeners are dynamic settings.
func TestPeersEncryptAfterAStoppedUpgrade(t *testing.T) {
	t.Parallel()
	previous := cluster.BinaryOfRelease(t, released(t)[lastWithClearTextPeers-1])

	for _, dynamicTLS := range []bool{true, false} {
		t.Run(fmt.Sprint("dynamic TLS ", dynamicTLS), func(t *testing.T) {
			f := newFleetWithSecret(t, previous)
			f.startAll()
			f.Healthy()
			for i, b := range f.Brokers {
				if dynamicTLS {
					f.Sluice(fmt.Sprintf("config set broker %d listeners=PLAINTEXT://%s,SSL://%s", i+1, b.Address(), cluster.FreeAddress(t)))
				}
			}
			f.Healthy()
			f.Stop()

			for _, b := range f.Brokers {
				b.SetBinary(cluster.Binary(t))
			}
			f.startAll()
			f.Healthy()

			for _, b := range f.Brokers {
				logged := func(encrypted bool) bool {
					return strings.Contains(b.Output(), fmt.Sprintf(`"encrypted":%t`, encrypted))
				}
				if !logged(dynamicTLS) || logged(!dynamicTLS) {
					t.Errorf("%s has encrypted connections: %t, and others: %t", b.Address(), logged(true), logged(false))
				}
			}
		})
	}
}
