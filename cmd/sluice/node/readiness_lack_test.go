package node

import (
	"bytes"
	"crypto/rand"
	"fmt"
	"io"
	"net/http"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/sluicelog/sluice/cmd/sluice/broker/host"
	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/kafkaproto/isolate"
)

// TestNotReadyWhileRebuilding replaces one disk under a throttle, and then a second one.
func TestNotReadyWhileRebuilding(t *testing.T) {
	isolated(t, func(t *testing.T) {
		if !isolate.Virtual() {
			t.Skip("takes twenty minutes in real time")
		}
		files := kafkaFiles(t, "localhost", "controller.quorum.voters")
		nodes, _ := fromFiles(t, files)
		cl := client(t, nodes)
		defer cl.Close()
		adm := kadm.NewClient(cl)
		throttle := func(rate string) {
			t.Helper()
			responses, err := adm.AlterBrokerConfigs(t.Context(), []kadm.AlterConfig{{Name: "sluice.balancer.bytes.per.second", Value: &rate}})
			if err != nil || responses[0].Err != nil {
				t.Fatal(responses, err)
			}
		}
		replaceDisk := func(i int) {
			t.Helper()
			stop(t, nodes[i])
			var err error
			if nodes[i], err = fromFile(t.Context(), t, t.TempDir(), files[i], io.Discard); err != nil {
				t.Fatal(err)
			}
		}
		expect := func(i, status int, text string) {
			t.Helper()
			code, got := readyz(t, nodes[i])
			if code != status || !strings.Contains(got, text) || (len(nodes[i].unready()) == 0) != (code == http.StatusOK) {
				t.Fatalf("broker %d responds with %d, and tells its peers of %v; want %d and %q:\n%s", i+1, code, nodes[i].unready(), status, text, got)
			}
		}

		if _, err := adm.CreateTopic(t.Context(), 1, 3, nil, "t"); err != nil {
			t.Fatal(err)
		}
		value := make([]byte, 64<<10)
		for range 200 {
			rand.Read(value)
			if err := cl.ProduceSync(t.Context(), kgo.SliceRecord(bytes.Clone(value))).FirstErr(); err != nil {
				t.Fatal(err)
			}
		}
		settles(t, nodes...)

		throttle("10240")
		replaceDisk(2)
		time.Sleep(catchUpWithin + 10*time.Second)
		expect(2, http.StatusServiceUnavailable, "[-] replicas: catching up")
		expect(0, http.StatusOK, "")

		// Only broker 1 has the records now, and the partition has no leader.
		replaceDisk(1)
		time.Sleep(catchUpWithin + 10*time.Second)
		expect(1, http.StatusServiceUnavailable, "[-] replicas: no leader")
		expect(2, http.StatusServiceUnavailable, "[-] replicas: no leader")

		// No running broker can supply the partition, and an ordered start may be waiting for these two.
		last := nodes[0]
		nodes[0] = nil
		stop(t, last)
		time.Sleep(15 * time.Second)
		expect(1, http.StatusOK, "[!] replicas: no leader")
		expect(2, http.StatusOK, "[!] replicas: no leader")
	})
}

// TestNotReadyWhileAControllerIsDown: the brokers' disruption budget does not see that controller, and would allow the
// eviction of the last copy.
func TestNotReadyWhileAControllerIsDown(t *testing.T) {
	isolated(t, func(t *testing.T) {
		if !isolate.Virtual() {
			t.Skip("takes five minutes in real time")
		}
		files := kafkaFiles(t, "localhost", "controller.quorum.voters")
		files[2] = regexp.MustCompile(`broker,|PLAINTEXT://[^,]*,|inter.broker.*`).ReplaceAllString(files[2], "")
		ports, voters := freePorts(t, 2), regexp.MustCompile(`controller.quorum.voters=.*`).FindString(files[0])
		files = append(files, fmt.Sprintf(kafkaFile, 4, voters, ports[0], ports[1], "localhost")+"process.roles=broker\n")
		for i := range files {
			files[i] += "offsets.topic.num.partitions=1\n"
		}

		nodes, _ := fromFiles(t, files)
		cl := client(t, nodes)
		defer cl.Close()
		if _, err := kadm.NewClient(cl).CreateTopic(t.Context(), 1, 3, nil, "t"); err != nil {
			t.Fatal(err)
		}
		err := cl.ProduceSync(t.Context(), kgo.StringRecord("record")).FirstErr()
		if err != nil {
			t.Fatal(err)
		}

		stop(t, nodes[1])
		stop(t, nodes[3])
		for _, i := range []int{1, 3} {
			if nodes[i], err = fromFile(t.Context(), t, t.TempDir(), files[i], io.Discard); err != nil {
				t.Fatal(err)
			}
		}
		time.Sleep(catchUpWithin)
		stop(t, nodes[2])
		nodes[2] = nil
		time.Sleep(15 * time.Second)

		if _, got := readyz(t, nodes[1]); !strings.Contains(got, "[-] replicas: no leader") {
			t.Errorf("the broker without its records reports:\n%s", got)
		}
	})
}

func TestLackBlocksReadiness(t *testing.T) {
	for _, c := range []struct {
		lack         lack
		before, want bool
	}{
		{lack: lack{}, before: true},
		{lack: lack{behind: true, nodeDown: true}, want: true},
		{lack: lack{stranded: true}, want: true},
		{lack: lack{stranded: true, nodeDown: true}, before: true},
		{lack: lack{silent: true}},
		{lack: lack{silent: true}, before: true, want: true},
		{lack: lack{behind: true, lastResort: true}, before: true},
	} {
		if got := c.lack.blocksReadiness(c.before); got != c.want {
			t.Errorf("%+v: got %t", c, got)
		}
	}
}

// TestLastResort lets each broker be ready, unready or down. At most one gets ready as the last resort, and only if
// clients have no other broker and a disruption budget of one stays exhausted.
func TestLastResort(t *testing.T) {
	const ready, unready, down = 0, 1, 2
	for size, states := 2, 9; size <= 5; size, states = size+1, states*3 {
		for code := range states {
			var running []host.Result[standing]
			var count [3]int
			for id, rest := 0, code; id < size; id, rest = id+1, rest/3 {
				count[rest%3]++
				r := host.Result[standing]{Node: kafkaproto.NodeID(id)}
				if rest%3 == unready {
					r.Value.Unready = []string{"replicas"}
				}
				if rest%3 != down {
					running = append(running, r)
				}
			}

			chosen := 0
			for _, r := range running {
				var others []kafkaproto.NodeID
				for id := range kafkaproto.NodeID(size) {
					if id != r.Node {
						others = append(others, id)
					}
				}
				if len(r.Value.Unready) > 0 && isLastResort(r.Node, others, running) {
					chosen++
				}
			}
			if needed := count[ready] == 0 && count[unready] > 0 && size > 2; chosen > 1 || (chosen == 1) != needed {
				t.Errorf("%d of %d brokers are the last resort among %+v", chosen, size, running)
			}
		}
	}
}
