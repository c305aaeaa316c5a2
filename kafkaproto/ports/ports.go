package ports

import (
	"fmt"
	"math/rand/v2"
	"net"
	"sync/atomic"
	"testing"
)

// The ports looked at, below those that systems give by themselves.
const first, many = 10_000, 10_000

var (
	start = rand.Int64N(many) // test processes begin apart
	given atomic.Int64
)

// Free gives n ports on which nothing listens.
func Free(t testing.TB, n int) []int {
	t.Helper()
	var free []int
	for range many {
		port := first + int((start+given.Add(1))%many)
		// The UDP port of the same number reserves the TCP port against other test processes, even while the
		// broker that uses it is down.
		reservation, err := net.ListenPacket("udp", fmt.Sprint("127.0.0.1:", port))
		if err != nil {
			continue
		}
		t.Cleanup(func() { _ = reservation.Close() })
		l, err := net.Listen("tcp", fmt.Sprint("127.0.0.1:", port))
		if err != nil {
			continue
		}
		if err := l.Close(); err != nil {
			t.Fatal(err)
		}
		if free = append(free, port); len(free) == n {
			return free
		}
	}
	t.Fatalf("no %d free ports", n)
	return nil
}
