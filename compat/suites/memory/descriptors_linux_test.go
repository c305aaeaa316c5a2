package memory

import (
	"io"
	"net"
	"strings"
	"testing"

	"github.com/sluicelog/sluice/compat/rigs/cluster"
	"github.com/sluicelog/sluice/compat/rigs/site"
)

// TestLeaksOnAllPortsLeaveDescriptorsForLogs leaks more connections to each port of a broker than it may have open files.
func TestLeaksOnAllPortsLeaveDescriptorsForLogs(t *testing.T) {
	s := site.New(t, 3, cluster.Options{Within: []string{"sh", "-c", `ulimit -n 1024 && exec "$@"`, "sh"}})
	s.Start()
	s.Healthy()
	victim := s.Brokers[2]
	s.Bootstrap = s.Brokers[0].Address()
	var leaked []io.Closer
	release := func() {
		for _, c := range leaked {
			_ = c.Close()
		}
	}
	defer release()
	leak := func(n int) {
		for range n {
			for _, address := range []string{victim.Address(), victim.HTTP(), victim.Peer()} {
				c, err := net.Dial("tcp", address)
				s.Must(err)
				leaked = append(leaked, c)
			}
		}
	}
	leak(1100)
	s.Sluice("topic create t -p 50 -r 3")
	leak(200)
	s.Produce("t", 0, 100)
	release()
	s.Healthy()
	if out := victim.Output(); strings.Contains(out, "too many open files") {
		t.Errorf("the broker ran out of descriptors:\n%s", out)
	}
}
