package operations

import (
	"bufio"
	"context"
	"fmt"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/sluicelog/sluice/compat/rigs/bubble"
	"github.com/sluicelog/sluice/compat/rigs/cluster"
	"github.com/sluicelog/sluice/compat/rigs/site"
)

// addBroker starts a broker with an empty directory and the first broker as its seed.
func (s *rig) addBroker(overrides ...string) {
	s.T.Helper()
	s.Brokers = append(s.Brokers, cluster.Start(s.T, cluster.Options{
		ReadyWithin: time.Minute, Args: []string{"--seeds", s.Brokers[0].Peer()}, Overrides: append([]string{
			fmt.Sprint("node.id=", len(s.Brokers)+1), "sluice.peer.listener=" + cluster.FreeAddress(s.T), "sluice.http.listeners=",
		}, overrides...),
	}))
	s.Sluice(fmt.Sprint("cluster wait --nodes ", len(s.Seeds())))
}

func (s *rig) countsRecords(topic string, want int) {
	s.T.Helper()
	if got := strings.Count(s.Sluice("consume -e "+topic), "\n"); got != want {
		s.T.Fatalf("%s has %d records, want %d", topic, got, want)
	}
}

func TestManualMembership(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		s := emptySite(t, 3)
		s.documented("config set broker sluice.balancer.enable=false")
		s.Sluice("topic create orders -p 6 -r 3")
		for p := range 6 {
			s.Sluice(fmt.Sprint("produce orders -p ", p), site.Numbers(0, 10)...)
		}
		s.addBroker()
		if plan := s.documented("cluster rebalance --dry-run"); !strings.Contains(plan, "would reassign") {
			t.Errorf("the new broker gets no replicas:\n%s", plan)
		}
		s.Sluice("topic set-replicas orders 2 --wait")
		s.documented("topic set-replicas orders 3 --wait")
		s.documented("partition move orders/3 --to 4,2,1")
		s.reports("all replicas in sync")
		s.documented("partition leader orders/3 2")
		s.Poll("broker 2 to lead", func() bool {
			return strings.Contains(s.Sluice("topic replicas orders -o jsonl"), `"partition":3,"leader":2`)
		})
		s.documented("config set broker --unset sluice.balancer.enable")
		s.documented("cluster drain 4 --wait")
		s.Stop(4)
		s.documented("cluster remove 4")

		s.Sluice("config set broker sluice.balancer.enable=false") // It would change the assignment that set-replicas waits for.
		s.addBroker()
		s.Sluice("topic set-replicas orders 2 --wait")
		s.Sluice("cluster wait --healthy")
		s.reports("all replicas in sync")
		s.Brokers[2].Kill()
		s.Sluice("config set broker --unset sluice.balancer.enable")
		s.documented("cluster drain 3 --wait")
		s.documented("cluster remove 3")
		s.reports("healthy: 3 brokers up")
		s.countsRecords("orders", 60)
	})
}

// TestManualRollingRestartOnBinary runs the manual's script. Its ssh runs locally, and its systemctl asks the test for the restart.
func TestManualRollingRestartOnBinary(t *testing.T) {
	t.Parallel()
	s := newSite(t, 3)
	s.placeTopic("pair", "1,2")
	script := fmt.Sprintf(`sluice() { %q -b %s "$@" >&2; }
ssh() { "${@:2}"; }
systemctl() { echo "$host" >&3; read -r; }
exec 3>&1
`, cluster.Binary(t), s.Servers()) + s.excerpt("(?s)## Rolling restart\n\n```sh\n(.*?)```")
	ctx, cancel := context.WithTimeout(t.Context(), 3*time.Minute)
	defer cancel()
	cmd := exec.CommandContext(ctx, "bash", "-c", script)
	cmd.Stderr = t.Output()
	done, err := cmd.StdinPipe()
	s.Must(err)
	hosts, err := cmd.StdoutPipe()
	s.Must(err)
	s.Must(cmd.Start())
	for lines := bufio.NewScanner(hosts); lines.Scan(); {
		n := int(lines.Text()[0]-'a') + 1
		s.Stop(n)
		s.Produce("t", 100*n, 100*n+100)
		s.Produce("pair", 100*n, 100*n+100)
		s.Start(n)
		_, err = fmt.Fprintln(done)
		s.Must(err)
	}
	s.Must(cmd.Wait())
	s.Holds("t", 0, 400)
	s.Holds("pair", 0, 400)
}

// TestManualSystemdUnitOnBinary runs the unit's ExecStart and plays systemd's part of Type=notify.
func TestManualSystemdUnitOnBinary(t *testing.T) {
	t.Parallel()
	s, dir, address, web := &rig{site.Of(t)}, t.TempDir(), cluster.FreeAddress(t), cluster.FreeAddress(t)
	s.Must(os.WriteFile(filepath.Join(dir, "server.properties"),
		fmt.Appendf(nil, "listeners=PLAINTEXT://%s\nsluice.http.listeners=%s\n", address, web), 0o600))
	notify, err := net.ListenPacket("unixgram", filepath.Join(dir, "notify"))
	s.Must(err)
	defer func() { s.Must(notify.Close()) }()
	unit, err := os.ReadFile(filepath.Join(cluster.Root(), "cmd/sluice/packaging/linux/sluice.service"))
	s.Must(err)
	_, start, _ := strings.Cut(string(unit), "\nExecStart=/usr/bin/sluice ")
	start, _, _ = strings.Cut(start, "\n")
	cmd := exec.CommandContext(t.Context(), cluster.Binary(t), strings.Fields(strings.ReplaceAll(start, "/etc/sluice", dir))...)
	cmd.Env = append(os.Environ(), "XDG_DATA_HOME="+dir, "NOTIFY_SOCKET="+notify.LocalAddr().String())
	s.Must(cmd.Start())
	s.Must(notify.SetDeadline(time.Now().Add(time.Minute)))
	for message := make([]byte, 256); !strings.Contains(string(message), "READY=1"); {
		_, _, err = notify.ReadFrom(message)
		s.Must(err)
	}
	conn, err := net.Dial("tcp", address)
	s.Must(err)
	s.Must(conn.Close())
	for _, path := range []string{"/livez", "/readyz?verbose", "/api/v1/safe-to-restart", "/api/v1/transactions", "/metrics", "/debug/pprof/"} {
		s.Responds(web, s.excerpt("`("+strings.ReplaceAll(path, "?", `\?`)+")`"), http.StatusOK, "")
	}
	s.Must(cmd.Process.Signal(syscall.SIGTERM))
	s.Must(cmd.Wait())
}

func TestManualKafkaConfiguration(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		s, secret := &rig{site.Of(t)}, filepath.Join(t.TempDir(), "secret")
		s.Must(os.WriteFile(secret, []byte("a secret that all three brokers share"), 0o600))
		peers := []string{cluster.FreeAddress(t), cluster.FreeAddress(t), cluster.FreeAddress(t)}
		for i, peer := range peers {
			file, address := filepath.Join(t.TempDir(), "server.properties"), cluster.FreeAddress(t)
			s.Must(os.WriteFile(file, fmt.Appendf(nil, "process.roles=broker,controller\ncontroller.listener.names=CONTROLLER\n"+
				"controller.quorum.voters=1@%s,2@%s,3@%s\nsluice.peer.secret.file=%s\n", peers[0], peers[1], peers[2], secret), 0o600))
			s.Brokers = append(s.Brokers, cluster.New(t, cluster.Options{Address: address, ReadyWithin: time.Minute, Args: []string{file},
				Overrides: []string{
					fmt.Sprint("node.id=", i+1), fmt.Sprintf("listeners=PLAINTEXT://%s,CONTROLLER://%s", address, peer), "sluice.http.listeners=",
				}}))
		}
		s.Start(1, 2, 3)
		s.placeTopic("t", "1,2,3")
		s.servedBy(3, 0, 100)
	})
}

func TestManualRestoresPartitionMetadata(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		s := newSite(t, 1)
		s.Stop(1)
		name := s.Path(1, "t-0", "partition.metadata")
		content, err := os.ReadFile(name)
		s.Must(err)
		s.Must(os.Remove(name))
		s.Start(1)
		s.Logs(1, s.excerpt(`\| (directory has records[^|]*) \|`))
		s.Stop(1)
		s.Must(os.WriteFile(name, content, 0o600))
		s.Start(1)
		s.Holds("t", 0, 100)
	})
}
