package operations

import (
	"io"
	"net"
	"os"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/sluicelog/sluice/compat/rigs/bubble"
	"github.com/sluicelog/sluice/compat/rigs/cluster"
	"github.com/sluicelog/sluice/compat/rigs/process"
	"github.com/sluicelog/sluice/compat/rigs/site"
)

// balance forwards each connection to the next target, after a header.
func balance(t *testing.T, header string, targets ...string) (address string) {
	l, err := process.Listen(cluster.FreeAddress(t))
	site.Must(t, err)
	t.Cleanup(func() { l.Close() })
	go func() {
		for i := 0; ; i++ {
			client, err := l.Accept()
			if err != nil {
				return
			}
			broker, err := process.Dial(targets[i%len(targets)])
			if err != nil {
				go func() { // The client sees the end of the stream, not a failed write.
					client.Read(make([]byte, 4096))
					client.Close()
				}()
				continue
			}
			pipe := func(to net.Conn, from io.Reader) {
				io.Copy(to, from)
				to.Close()
			}
			go pipe(broker, io.MultiReader(strings.NewReader(header), client))
			go pipe(client, broker)
		}
	}()
	return l.Addr().String()
}

// advertise gives a broker a second listener from its next start on.
func advertise(b *cluster.Broker, bound, advertised string) {
	b.Override("listener.security.protocol.map=PLAINTEXT:PLAINTEXT,CONTROLLER:PLAINTEXT,EXTERNAL:PLAINTEXT")
	b.Override("listeners=PLAINTEXT://" + b.Address() + ",EXTERNAL://" + bound)
	b.Override("advertised.listeners=PLAINTEXT://" + b.Address() + ",EXTERNAL://" + advertised)
}

// byHostName names an address by the machine's name, because a shared address on loopback is only a warning.
func byHostName(t *testing.T, address string) string {
	name, err := os.Hostname()
	if err != nil {
		t.Fatal(err)
	}
	_, port, err := net.SplitHostPort(address)
	if err != nil {
		t.Fatal(err)
	}
	return net.JoinHostPort(name, port)
}

func TestBrokersAdvertiseOneAddress(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		s := site.New(t, 3, cluster.Options{})
		own := []string{cluster.FreeAddress(t), cluster.FreeAddress(t), cluster.FreeAddress(t)}
		balancer := byHostName(t, balance(t, "", own...))
		for i, b := range s.Brokers {
			advertise(b, own[i], balancer)
		}
		s.Start()
		s.Sluice("topic create orders -p 6 -r 3")
		cleared := s.Problem("address_shared")
		text := "brokers 1,2,3 advertise the same address, " + balancer
		s.Expect(1, text, "cluster health")
		for _, b := range s.Brokers {
			site.AwaitOutput(t, b, text)
		}
		for _, command := range []string{"health", "wait --healthy --timeout 5s"} {
			out, err := site.Command(t, strings.Fields("cluster "+command+" -b "+balancer)...).CombinedOutput()
			if err == nil || strings.Count(string(out), text) != 1 || strings.Contains(string(out), "caught up") {
				t.Errorf("cluster %s through the load balancer: %v\n%s", command, err, out)
			}
		}
		for i, b := range s.Brokers { // The problem does not block the restarts that end it.
			s.Sluice("cluster wait --healthy --timeout 1m")
			s.Responds(b.HTTP(), "/api/v1/safe-to-restart", 200, "true")
			advertise(b, own[i], own[i])
			b.Restart()
		}
		cleared()
	})
}

func TestReplacementTakesOverAnAddress(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		s := site.Start(t, 3)
		old := s.Brokers[2]
		s.Sluice("topic create orders -p 3 -r 3")
		old.Kill()
		s.Brokers[2] = cluster.Start(t, cluster.Options{Address: old.Address(), Overrides: []string{
			"node.id=4", "sluice.peer.listener=" + cluster.FreeAddress(t), "sluice.seeds=" + s.Brokers[0].Peer() + "," + s.Brokers[1].Peer(),
			"sluice.http.listeners=",
		}})
		time.Sleep(20 * time.Second)
		if out := s.Try("cluster health").Stdout; strings.Contains(out, "same address") || !strings.Contains(out, "broker 3") {
			t.Errorf("health before the old broker is removed: %s", out)
		}
		s.Sluice("cluster drain 3 --wait --timeout 2m")
		s.Sluice("cluster remove 3")
		s.NoProblems()
		s.Sluice("cluster wait --healthy --timeout 1m")
		for _, b := range s.Brokers {
			if strings.Contains(b.Output(), "same address") {
				t.Errorf("a broker logs the address of the old one: %s", b.Output())
			}
		}
	})
}

func TestProxyHeaderIsNamed(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		b := site.Start(t, 1).Brokers[0]
		balancer := balance(t, "PROXY TCP4 127.0.0.1 127.0.0.1 49152 9092\r\n", b.Address())
		for _, flags := range []string{"", " --tls-ca system"} {
			out, err := site.Command(t, strings.Fields("topic list -b "+balancer+flags)...).CombinedOutput()
			if err == nil || !strings.Contains(string(out), "PROXY header") {
				t.Errorf("topic list%s: %v\n%s", flags, err, out)
			}
		}
		site.AwaitOutput(t, b, "PROXY protocol header")
	})
}

// A proxy accepts connections while its broker is down, and closes them at once. That looks like a wrong TLS setting.
func TestCommandsOutlastAnOutageBehindAProxy(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		s := site.New(t, 1, cluster.Options{})
		broker, bound := s.Brokers[0], cluster.FreeAddress(t)
		proxy := balance(t, "", bound)
		advertise(broker, bound, proxy)
		s.Start()
		s.Produce("t", 0, 1)

		var commands sync.WaitGroup
		run := func(line, want string) {
			cmd := site.Command(t, append(strings.Fields(line), "-b", proxy)...)
			cmd.Stdin = strings.NewReader("1\n")
			if out, err := cmd.CombinedOutput(); err != nil || !strings.Contains(string(out), want) {
				t.Errorf("%s: %v, want %q in:\n%s", line, err, want, out)
			}
		}

		commands.Go(func() { run("consume t -n 2", "1\n") })
		time.Sleep(5 * time.Second)
		broker.Kill()
		commands.Go(func() { run("produce t --timeout 5m", "sent 1 record") })
		time.Sleep(90 * time.Second)
		s.Start()
		commands.Wait()
	})
}
