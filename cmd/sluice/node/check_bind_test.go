package node

import (
	"errors"
	"fmt"
	"net"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/sluicelog/sluice/kafkaproto/ports"
)

func TestTryBind(t *testing.T) {
	port := ports.Free(t, 1)[0]
	for _, host := range []string{"127.0.0.1", "localhost", "0.0.0.0", ""} {
		addr := fmt.Sprint(host, ":", port)
		if err := tryBind(nil, addr); err != nil {
			t.Fatalf("free address %s: %v", addr, err)
		}

		l, err := net.Listen("tcp", addr)
		if err != nil {
			t.Fatal(err)
		}
		if err := tryBind(nil, addr); !errors.Is(err, syscall.EADDRINUSE) {
			t.Errorf("used address %s: %v", addr, err)
		}
		_ = l.Close()
	}
}

// TestTakenClientPortFailsBeforeJoin gives a broker the client port on which its seed, which starts later, listens for peers.
func TestTakenClientPortFailsBeforeJoin(t *testing.T) {
	onNamedHosts(t, func(t *testing.T, h *namedHosts) {
		onPort := func(port int) *pod {
			return h.add(map[string]string{
				"listeners": fmt.Sprint("PLAINTEXT://127.0.0.1:", port), "sluice.peer.listener": "", "sluice.seeds": "127.0.0.1:9094",
			})
		}
		first, second := onPort(9093), onPort(9094)
		second.launch()
		time.Sleep(time.Second)
		if _, err := dialTCP("127.0.0.1:9094"); err == nil {
			t.Error("a broker without a cluster accepts a connection on its client port")
		}

		first.launch()
		nodes := h.ready(first)
		if !second.ended(time.Minute) || !errors.Is(second.err, syscall.EADDRINUSE) || !strings.Contains(second.err.Error(), "sluice.peer.listener") {
			t.Errorf("the second broker: %v", second.err)
		}
		if members := nodes[0].controller.Image().Nodes(); len(members) != 1 {
			t.Errorf("the cluster has %d members", len(members))
		}
	})
}

func TestNewClusterLogsNoAlarm(t *testing.T) {
	onNamedHosts(t, func(t *testing.T, h *namedHosts) {
		var pods []*pod
		for range 3 {
			p := h.add(map[string]string{"sluice.seeds": "127.0.0.11:9093"})
			p.launch()
			pods = append(pods, p)
		}
		h.ready(pods...)
		time.Sleep(10 * time.Second)

		for _, p := range pods {
			if log := p.log.String(); strings.Contains(log, "cannot reach a majority") || strings.Contains(log, "sluice recover") {
				t.Errorf("%s has logged:\n%s", p.ip, log)
			}
		}

		pods[0].kill()
		pods[1].kill()
		fourth := h.add(map[string]string{"sluice.seeds": "127.0.0.13:9093"})
		fourth.launch()
		time.Sleep(time.Minute)
		if !strings.Contains(pods[2].log.String(), "cannot reach a majority") || !strings.Contains(fourth.log.String(), "sluice recover") {
			t.Errorf("without a majority:\n%s\n%s", pods[2].log, fourth.log)
		}
	})
}
