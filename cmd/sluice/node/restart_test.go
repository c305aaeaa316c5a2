package node

import (
	"encoding/json"
	"io"
	"net/http"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicelog/sluice/cmd/sluice/web/admin"
)

func safeToRestart(t *testing.T, n *Node, query string) (int, admin.Restart) {
	t.Helper()
	c := httpClient()
	resp, err := c.Get("http://" + n.HTTPAddrs()[0].String() + "/api/v1/safe-to-restart" + query)
	if err != nil {
		t.Fatal(err)
	}
	defer resp.Body.Close()
	text, err := io.ReadAll(resp.Body)
	var a admin.Restart
	if err == nil && strings.HasPrefix(resp.Header.Get("Content-Type"), "application/json") {
		err = json.Unmarshal(text, &a)
	}
	if err != nil {
		t.Fatal(err)
	}
	return resp.StatusCode, a
}

// settles waits until a broker is ready and can be restarted.
func settles(t *testing.T, nodes ...*Node) {
	t.Helper()
	for deadline := time.Now().Add(30 * time.Second); ; time.Sleep(20 * time.Millisecond) {
		all, why := true, ""
		for _, n := range nodes {
			ready, text := readyz(t, n)
			safe, answer := safeToRestart(t, n, "")
			if ready != http.StatusOK || safe != http.StatusOK {
				all, why = false, text+strings.Join(answer.Reasons, "\n")
			}
		}
		if all {
			return
		}
		if time.Now().After(deadline) {
			t.Fatal(why)
		}
	}
}

// TestRestartGate: with all brokers there each can be restarted; with one away no other can, and the reason is
// named; back, it is ready once it has what it missed.
func TestRestartGate(t *testing.T) {
	isolated(t, func(t *testing.T) {
		files := kafkaFiles(t, "localhost", "controller.quorum.voters")
		for i := range files {
			files[i] += "offsets.topic.num.partitions=4\n"
		}
		nodes, _ := fromFiles(t, files)
		replicate(t, nodes)
		cl := client(t, nodes)
		defer cl.Close()
		adm := kadm.NewClient(cl)
		if _, err := adm.CreateTopic(t.Context(), 1, 1, nil, "single"); err != nil {
			t.Fatal(err)
		}
		var off kadm.Offsets
		off.AddOffset("t", 0, 0, -1)
		if err := adm.CommitAllOffsets(t.Context(), "g", off); err != nil { // __consumer_offsets comes into being
			t.Fatal(err)
		}
		settles(t, nodes...)
		holds := 0
		for i, n := range nodes {
			code, a := safeToRestart(t, nodes[(i+1)%3], "?node="+string(rune('1'+i)))
			if code != http.StatusOK || a.Node != n.controller.NodeID() || !a.Safe {
				t.Errorf("broker %d by another: %d %+v", i+1, code, a)
			}
			for _, note := range a.Notes {
				if strings.Contains(note, "single-0") && strings.Contains(note, "cannot tolerate the loss of this broker") {
					holds++
				}
			}
		}
		if holds != 1 {
			t.Errorf("%d brokers hold the partition with one replica", holds)
		}
		for query, want := range map[string]int{"?node=7": http.StatusNotFound, "?node=x": http.StatusBadRequest} {
			if code, _ := safeToRestart(t, nodes[0], query); code != want {
				t.Errorf("%s: %d, want %d", query, code, want)
			}
		}

		gone := nodes[2]
		nodes[2] = nil
		stop(t, gone)
		produce(t, nodes)
		code, a := safeToRestart(t, nodes[0], "")
		if code != http.StatusConflict || a.Safe || !strings.Contains(strings.Join(a.Reasons, "\n"), "too few replicas in sync for acks=all") {
			t.Errorf("with one away: %d %+v", code, a)
		}
		if code, text := readyz(t, nodes[0]); code != http.StatusOK {
			t.Errorf("who stays is not ready: %s", text)
		}
		var err error
		if nodes[2], err = fromFile(t.Context(), t, gone.o.Dir, files[2], io.Discard); err != nil {
			t.Fatal(err)
		}
		settles(t, nodes...)
	})
}

// TestCoordinatorStops: a member of a group is told that its coordinator stops, and that broker lets it in when it has
// waited as clients do, and names the new one.
func TestCoordinatorStops(t *testing.T) {
	isolated(t, func(t *testing.T) {
		files := kafkaFiles(t, "localhost", "controller.quorum.voters")
		for i := range files {
			files[i] = strings.Replace(files[i], "offsets.topic.replication.factor=1", "offsets.topic.replication.factor=3", 1) +
				"offsets.topic.num.partitions=1\n"
		}
		nodes, _ := fromFiles(t, files)
		cl := client(t, nodes)
		defer cl.Close()
		seed := nodes[0].Addrs()["PLAINTEXT"].String()
		at, err := askCoordinator(t, seed) // __consumer_offsets comes into being
		for ; err == nil && at < 0; at, err = askCoordinator(t, seed) {
			time.Sleep(10 * time.Millisecond)
		}
		if err != nil {
			t.Fatal(err)
		}
		settles(t, nodes...)
		beat := func() int16 {
			req := kmsg.NewPtrHeartbeatRequest()
			req.Group, req.MemberID = "g", "m"
			resp, err := cl.Broker(int(at)).Request(t.Context(), req)
			if err != nil {
				t.Fatalf("the coordinator went away without a word: %v", err)
			}
			return resp.(*kmsg.HeartbeatResponse).ErrorCode
		}
		beat()
		gone := nodes[at-1]
		addr := gone.Addrs()["PLAINTEXT"].String()
		nodes[at-1] = nil
		var stopping sync.WaitGroup
		defer stopping.Wait()
		stopping.Go(func() { stop(t, gone) })
		for beat() != kerr.NotCoordinator.Code {
			time.Sleep(10 * time.Millisecond)
		}
		next := at
		for told := time.Now(); time.Since(told) < 400*time.Millisecond; time.Sleep(20 * time.Millisecond) {
			if next, err = askCoordinator(t, addr); err != nil {
				t.Fatalf("%s after the member was told, the broker does not let it in: %v", time.Since(told), err)
			}
		}
		if next < 0 || next == at {
			t.Errorf("broker %d stops, and names %d", at, next)
		}
	})
}

// askCoordinator asks one broker, on a new connection, who coordinates group "g"; -1: nobody yet.
func askCoordinator(t *testing.T, addr string) (int32, error) {
	t.Helper()
	cl, err := kgo.NewClient(kafkaDialer(), kgo.SeedBrokers(addr))
	if err != nil {
		t.Fatal(err)
	}
	defer cl.Close()
	req := kmsg.NewPtrFindCoordinatorRequest()
	req.CoordinatorKeys = []string{"g"}
	resp, err := req.RequestWith(t.Context(), cl.SeedBrokers()[0])
	if err != nil {
		return 0, err
	}
	return resp.Coordinators[0].NodeID, nil
}
