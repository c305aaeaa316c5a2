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

	"github.com/sluicelog/sluice/compat/cluster"
	"github.com/sluicelog/sluice/compat/internal/site"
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

// startTapped starts three brokers that share a secret, have a TLS listener, and reach each other only through a wiretap.
func startTapped(t *testing.T, binary string) (*fleet, *wiretap) {
	tap := &wiretap{}
	t.Cleanup(tap.running.Wait)

	secret := filepath.Join(t.TempDir(), "secret")
	site.Must(t, os.WriteFile(secret, []byte("the secret of the brokers"), 0o600))
	f := &fleet{site.New(t, 3, cluster.Options{Binary: binary, Overrides: []string{
		"default.replication.factor=3", "sluice.peer.secret.file=" + secret,
		"ssl.keystore.location=" + testcert.NewCA(t).Issue(t, "broker").File,
	}})}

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
		}
	}

	f.finalizeFrom(levelOf(t, previous))
	f.replace(f.Brokers[0], current, true)
	write("after finalizing", false)
	f.Expect(0, fmt.Sprintf(`^(%s\n){%d}$`, tappedValue, written), fmt.Sprint("consume payroll -q -n ", written))
}
