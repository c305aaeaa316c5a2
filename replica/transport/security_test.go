package transport

import (
	"crypto/x509"
	"errors"
	"net"
	"sync"
	"sync/atomic"
	"testing"
	"time"
)

// TestAlternates: for every pair of configurations of one node and every configuration of another, the two connect, in
// either direction, exactly if the other's connects to one of the pair alone.
func TestAlternates(t *testing.T) {
	ours, theirs := newAuthority(t), newAuthority(t)
	node, serverOnly := ours.config(t, nodeUsage...), ours.config(t, x509.ExtKeyUsageServerAuth)
	other, suffices := []byte("the secret that comes next"), func() bool { return true }
	configurations := map[string]Options{
		"nothing":                {},
		"secret":                 {Secret: testSecret},
		"other secret":           {Secret: other},
		"certificate":            {TLS: node},
		"certificate and secret": {TLS: node, Secret: testSecret},
		"TLS and secret":         {TLS: serverOnly, Secret: testSecret, SecretSuffices: suffices},
		"TLS and other secret":   {TLS: node, Secret: other, SecretSuffices: suffices},
		"other CA":               {TLS: theirs.config(t, nodeUsage...), Secret: testSecret, TLSName: "theirs"},
	}
	start := func(names ...string) *TCP {
		return startNode(t, 2, &recorder{}, func(o *Options) {
			c := configurations[names[0]]
			o.Secret, o.TLS, o.TLSName, o.SecretSuffices = c.Secret, c.TLS, c.TLSName, c.SecretSuffices
			for _, name := range names[1:] {
				o.Alternates = append(o.Alternates, configurations[name])
			}
		})
	}
	connects := func(from, to *TCP) bool {
		_, err := from.CallAddr(t.Context(), to.Addr().String(), 7, nil)
		return err == nil
	}
	alone := map[string]*TCP{}
	for name := range configurations {
		alone[name] = start(name)
	}
	for first := range configurations {
		for second := range configurations {
			// Configurations with one TLSName present one certificate, which a peer without the secret would reject here.
			if first == second || first == "TLS and secret" && second == "certificate" {
				continue
			}
			both := start(first, second)
			for name, peer := range alone {
				if want := connects(peer, alone[first]) || connects(peer, alone[second]); connects(peer, both) != want {
					t.Errorf("%q dials %q or %q: want connected=%v", name, first, second, want)
				}
				if want := connects(alone[first], peer) || connects(alone[second], peer); connects(both, peer) != want {
					t.Errorf("%q or %q dials %q: want connected=%v", first, second, name, want)
				}
			}
		}
	}
}

func TestLoopbackOnly(t *testing.T) {
	o := Options{Secret: testSecret, LoopbackOnly: true}
	if far, near := o.checkAddr("192.0.2.1:9093"), o.checkAddr("127.0.0.1:9093"); !errors.Is(far, ErrUnguarded) || near != nil {
		t.Errorf("another machine: %v; loopback: %v", far, near)
	}
}

// TestWrongProofsTakeTurns: parallel connections do not shorten the failure delay, and each is reported.
func TestWrongProofsTakeTurns(t *testing.T) {
	const attempts, delay = 5, 30 * time.Millisecond
	var reported atomic.Int32
	two := startNode(t, 2, &recorder{}, func(o *Options) {
		o.FailureDelay, o.OnRejected = delay, func(net.Addr, error) { reported.Add(1) }
	})
	one := startNode(t, 1, &recorder{}, func(o *Options) { o.Secret = []byte("the secret of another cluster") })
	began := time.Now()
	var calls sync.WaitGroup
	for range attempts {
		calls.Go(func() {
			if _, err := one.CallAddr(t.Context(), two.Addr().String(), 7, nil); !errors.Is(err, refusedSecret) {
				t.Errorf("a wrong secret: %v", err)
			}
		})
	}
	calls.Wait()
	if took := time.Since(began); took < attempts*delay {
		t.Errorf("%d wrong proofs were checked in %v", attempts, took)
	}
	eventually(t, "each failure is reported", func() bool { return reported.Load() == attempts })
}
