package security

import (
	"io"
	"net"
	"net/http"
	"os"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/sluicelog/sluice/compat/rigs/bubble"
	"github.com/sluicelog/sluice/compat/rigs/cluster"
	"github.com/sluicelog/sluice/compat/rigs/process"
	"github.com/sluicelog/sluice/compat/rigs/site"
)

const safeToRestart = "/api/v1/safe-to-restart"

// refusesRestart asks once, because a script does not ask again after a 200.
func refusesRestart(t *testing.T, b *cluster.Broker, query string, texts ...string) {
	t.Helper()
	status, body, err := site.Request(http.MethodGet, b.HTTP()+safeToRestart+query, "")
	if status != http.StatusConflict || slices.ContainsFunc(texts, func(text string) bool { return !strings.Contains(body, text) }) {
		t.Errorf("status %d, want 409 and %q: %v %s", status, texts, err, body)
	}
}

// TestGatesLintAndStartAgree gives running brokers settings with which they cannot start.
func TestGatesLintAndStartAgree(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		c := startRolling(t, true)
		c.Healthy()
		missing := t.TempDir() + "/missing"
		for _, setting := range []string{
			"num.partitions=abc", "sluice.peer.secret.file=" + missing, "sluice.audit.log.file=" + missing + "/audit", "sluice.remote.url=ftp://a",
			"sluice.console.schema.dir=" + missing, "sluice.bootstrap.scram=alice",
			"sluice.http.monitoring.listeners=127.0.0.1:9,http://127.0.0.1:9",
		} {
			undo := c.configure(setting)
			c.Expect(6, "node 1 would not start again.*node 4 would not", "cluster wait --healthy --timeout=1s")
			for _, b := range c.nodes {
				refusesRestart(t, b, "", "would not start again", `"replaceable": true`)
			}
			c.Must(c.Brokers[0].Stop())
			if c.Brokers[0].TryRestart() == nil {
				t.Fatalf("the broker starts with %s", setting)
			}
			undo()
			refusesRestart(t, c.Brokers[1], "", "node 1 is down", `"replaceable": false`)
			c.Start(1)
			c.Healthy()
		}
	})
}

func TestGatesCheckTheDirectoryThatTheFileNames(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		s := site.New(t, 3, cluster.Options{Overrides: []string{
			"config.providers=file", "config.providers.file.class=org.apache.kafka.common.config.provider.FileConfigProvider",
		}})
		b := s.Brokers[2]
		file := tlsFile(t, "dir="+b.DataDir())
		b.Override("log.dirs=${file:" + file + ":dir}")
		s.Start()
		s.Healthy()
		s.Must(os.WriteFile(file, []byte("dir="+file+"/data"), 0o600))
		refusesRestart(t, s.Brokers[0], "?node=3", "node 3 would not start again")
		s.Expect(6, "node 3 would not start again", "cluster wait --healthy --timeout=1s")

		// The operator may be about to move the data.
		s.Must(os.WriteFile(file, []byte("dir="+t.TempDir()+"/data"), 0o600))
		s.Healthy()
	})
}

// TestRollingRestartKeepsLogins loses the signing keys, which running brokers survive.
func TestRollingRestartKeepsLogins(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		issuer := site.NewIssuer(t)
		_, keys, _ := strings.Cut(issuer.Settings()[2], "file://")
		s := site.Start(t, 3, slices.Concat(aclSettings(), memberSettings(issuer), []string{secretFile(t, "only")})...)
		admin := s.With("--command-config", tlsFile(t, "security.protocol=SASL_PLAINTEXT\nsasl.mechanism=PLAIN\nsasl.jaas.config="+
			plainJAAS+`username=admin password="`+loginPassword+`";`))
		admin.Healthy()
		s.Must(os.Rename(keys, keys+".away"))
		admin.Expect(6, "node 1 would not start again", "cluster wait --healthy --timeout=1s")
		refusesRestart(t, s.Brokers[0], "", "node 1 would not start again")

		s.Start(1)
		admin.Expect(6, `node 1 is not ready \(logins\)`, "cluster wait --healthy --timeout=10s")
		refusesRestart(t, s.Brokers[1], "", "node 1 is not ready (logins)", `"replaceable": false`)

		// With a corrected setting, brokers that are not ready need not wait for each other.
		s.Start(2)
		s.Responds(s.Brokers[0].HTTP(), safeToRestart, http.StatusConflict, `"replaceable": true`)
		s.Must(os.Rename(keys+".away", keys))
		admin.Healthy()
		for _, b := range s.Brokers {
			_, err := site.Get(b.HTTP(), safeToRestart)
			s.Must(err)
		}
	})
}

// TestGatesAllowTheManualsChanges covers those that peer_change_test.go does not.
func TestGatesAllowTheManualsChanges(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		c := startRolling(t, true, secretFile(t, "only"))
		c.underLoad(func() {
			c.roll("authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer", "super.users=User:ANONYMOUS;User:carol")
			c.roll("super.users=User:ANONYMOUS", "sluice.remote.url=file://"+t.TempDir())
			c.roll("authorizer.class.name=")
		})
	})
}

// TestGateAwaitsADownBrokerUnlessItIsDrained has a fourth broker that no partition needs.
func TestGateAwaitsADownBrokerUnlessItIsDrained(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		s := site.Start(t, 4)
		s.Healthy()
		s.Stop(4)
		s.Responds(s.Brokers[0].HTTP(), safeToRestart, http.StatusConflict, "node 4 is down")
		s.Expect(6, "broker 4", "cluster wait --healthy --timeout=1s")
		s.Responds(s.Brokers[0].HTTP(), safeToRestart+"?node=4", http.StatusOK, "")
		s.Start(4)
		s.Sluice("cluster drain 4 --wait")
		s.Stop(4)
		s.Responds(s.Brokers[0].HTTP(), safeToRestart, http.StatusOK, "")
		s.Sluice("cluster wait --healthy --timeout=30s")

		s.Sluice("cluster undrain 4")
		s.Responds(s.Brokers[0].HTTP(), safeToRestart, http.StatusConflict, "node 4 is down")
		s.Expect(6, "broker 4", "cluster wait --healthy --timeout=1s")
	})
}

// TestGatesAgreeOnADrainedVoter has no node that could take over its vote. Five voters can lose one more, but three cannot.
func TestGatesAgreeOnADrainedVoter(t *testing.T) {
	t.Run("five", func(t *testing.T) {
		bubble.Test(t, func(t *testing.T) {
			s := site.Start(t, 5)
			s.Sluice("topic create orders -p 5")
			s.Healthy()
			s.Sluice("cluster drain 5 --wait")
			s.Stop(5)
			s.Sluice("cluster wait --healthy --timeout=30s")
			s.Responds(s.Brokers[0].HTTP(), safeToRestart, http.StatusOK, "")
		})
	})
	t.Run("three", func(t *testing.T) {
		bubble.Test(t, func(t *testing.T) {
			s := site.Start(t, 3)
			s.Healthy()
			s.Sluice("cluster drain 3 --wait")
			s.Stop(3)
			s.Responds(s.Brokers[0].HTTP(), safeToRestart, http.StatusConflict, "too few replicas")
			s.Expect(6, "node 3 has not caught up as a voter", "cluster wait --healthy --timeout=20s")
		})
	})
}

// TestGatesAwaitTheRehearsal has an identity provider that first hangs, and later is only slower than the gates wait.
func TestGatesAwaitTheRehearsal(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		issuer := site.NewIssuer(t)
		var delay atomic.Int64
		provider := process.NewServer(t, http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			select {
			case <-time.After(time.Duration(delay.Load())):
				http.ServeFile(w, r, issuer.KeysFile())
			case <-r.Context().Done():
			}
		}))
		provider.Start()
		s := site.Start(t, 3, slices.Concat(aclSettings(), memberSettings(issuer), []string{
			secretFile(t, "only"), "sasl.oauthbearer.jwks.endpoint.url=" + provider.URL,
		})...).As(issuer, "admin")
		s.Healthy()

		delay.Store(int64(time.Hour))
		refusesRestart(t, s.Brokers[0], "", "node 1 has not finished checking", `"replaceable": true`)
		refusesRestart(t, s.Brokers[0], "?node=2", "node 2 has not finished checking")
		s.Expect(6, "node 3 ", "cluster wait --healthy --timeout=5s")

		delay.Store(int64(3 * time.Second))
		s.Healthy()
		s.Responds(s.Brokers[0].HTTP(), safeToRestart, http.StatusOK, "")
		s.Responds(s.Brokers[0].HTTP(), safeToRestart+"?node=2", http.StatusOK, "")
	})
}

// slowToConnect returns an address that forwards each new connection to target after a delay.
func slowToConnect(t *testing.T, target string, delay time.Duration) string {
	t.Helper()
	listener, err := process.Listen(cluster.FreeAddress(t))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = listener.Close() })

	forward := func(to, from net.Conn) {
		_, _ = io.Copy(to, from)
		_ = to.Close()
	}
	go func() {
		for client, err := listener.Accept(); err == nil; client, err = listener.Accept() {
			time.AfterFunc(delay, func() {
				server, err := process.Dial(target)
				if err != nil {
					_ = client.Close()
					return
				}
				go forward(client, server)
				forward(server, client)
			})
		}
	}()
	return listener.Addr().String()
}

// TestWaitEndsWithASlowController has a dedicated controller whose rehearsal is in time for one broker, but not for the next.
func TestWaitEndsWithASlowController(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		controllers, brokers := cluster.NewSeparate(t, 1, 2, cluster.Options{ReadyWithin: site.Patience})
		peer := cluster.FreeAddress(t)
		brokers[0].Override("sluice.peer.listener=" + peer)
		brokers[0].Override("sluice.peer.advertised=" + slowToConnect(t, peer, 200*time.Millisecond))
		cluster.StartAll(t, append(controllers, brokers...))

		s := site.Of(t, brokers...)
		s.Bootstrap = s.Servers()
		s.Healthy()

		// As in a rolling restart, the command has slowed down its polls before the broker is back.
		s.Stop(2)
		var waiting sync.WaitGroup
		defer waiting.Wait()
		waiting.Go(func() { s.Sluice("cluster wait --healthy --nodes 2 --timeout=1m") })
		time.Sleep(5 * time.Second)
		s.Start(2)
	})
}
