//go:build synctests

package mirror

import (
	"bufio"
	"fmt"
	"io"
	"net/http"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/sluicelog/sluice/compat/rigs/bubble"
	"github.com/sluicelog/sluice/compat/rigs/process"
	"github.com/sluicelog/sluice/compat/rigs/site"
)

// arrivals has the delay of each record that a reader has received. A record's value is the time at which it was due.
type arrivals struct {
	mu     sync.Mutex
	delays map[string]time.Duration
}

func (a *arrivals) readFrom(r io.Reader) {
	for lines := bufio.NewScanner(r); lines.Scan(); {
		due, _ := time.Parse(time.RFC3339Nano, lines.Text()) // Another value has a delay of centuries.

		a.mu.Lock()
		if _, repeated := a.delays[lines.Text()]; !repeated {
			a.delays[lines.Text()] = time.Since(due)
		}
		a.mu.Unlock()
	}
}

func (a *arrivals) summary() (count int, longest time.Duration) {
	a.mu.Lock()
	defer a.mu.Unlock()

	for _, delay := range a.delays {
		longest = max(longest, delay)
	}
	return len(a.delays), longest
}

// Each broker vanishes in one case, so some case loses each coordinator, the controller and the first bootstrap server.
func TestOwnClientsLeaveVanishedMachine(t *testing.T) {
	t.Parallel()
	for victim, distance := range []time.Duration{0, 30 * time.Millisecond, 150 * time.Millisecond} {
		t.Run(fmt.Sprint("broker ", victim+1), func(t *testing.T) {
			bubble.Test(t, func(t *testing.T) {
				bubble.SetDistances(bubble.Distances{Clients: distance})
				checkVanishedMachine(t, victim)
			})
		})
	}
}

// startReaders reads topic jobs in each way that Sluice has.
func startReaders(source, target *site.Site) map[string]*arrivals {
	readers := make(map[string]*arrivals)
	add := func(name string) *arrivals {
		readers[name] = &arrivals{delays: make(map[string]time.Duration)}
		return readers[name]
	}

	for name, cmd := range map[string]*process.Cmd{
		"consumer":       source.Command("consume jobs"),
		"group member":   source.Command("consume jobs -g members"),
		"share consumer": source.Command("consume jobs -g sharers --share"),
		"mirror":         target.Command("consume jobs"),
	} {
		output, stdout := io.Pipe()
		source.T.Cleanup(func() { source.Must(output.Close()) })
		cmd.Stdout = stdout
		source.Must(cmd.Start())
		go add(name).readFrom(output)
	}

	jobs := add("worker")
	service := process.NewServer(source.T, http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) { jobs.readFrom(r.Body) }))
	service.Start()
	source.Must(source.Command("queue work jobs --post " + service.URL).Start())
	return readers
}

func checkVanishedMachine(t *testing.T, victim int) {
	const limit = 15 * time.Second
	source := site.Start(t, 3, fewShards...)
	target := site.Start(t, 1, fewShards...)
	source.Sluice("queue create jobs -p 3 -r 3")
	source.Healthy()
	target.Sluice("mirror create m --from " + source.Servers())
	readers := startReaders(source, target)

	stdin, input := io.Pipe()
	var messages strings.Builder
	producer := source.Command(`produce jobs -f %p,%v\n`)
	producer.Stdin = stdin
	producer.Stderr = &messages
	source.Must(producer.Start())
	go func() { stdin.CloseWithError(producer.Wait()) }()
	time.Sleep(limit) // A share group starts at the end of the log.

	const records = 24
	for n := range records {
		if n == 6 {
			bubble.Vanish(source.Brokers[victim])
		}
		if _, err := fmt.Fprintf(input, "%d,%s\n", n%3, time.Now().Format(time.RFC3339Nano)); err != nil {
			break // The producer's exit is reported below.
		}
		time.Sleep(time.Second)
	}
	source.Must(input.Close())
	if err := producer.Wait(); err != nil {
		t.Fatalf("the producer ended with %v: %s", err, &messages)
	}

	time.Sleep(limit)
	for name, reader := range readers {
		count, longest := reader.summary()
		t.Logf("the %s waited %v", name, longest)
		if count != records || longest > limit {
			t.Errorf("the %s got %d of %d records, and waited %v", name, count, records, longest)
		}
	}

	// New clients still have the vanished broker among their bootstrap servers.
	source.Sluice("group describe members")
	late := site.Start(t, 1, fewShards...)
	bubble.Vanish(source.Brokers[victim]) // for the new broker too
	began := time.Now()
	late.Sluice("mirror create m --from " + source.Servers())
	took := time.Since(began)
	t.Logf("the new mirror waited %v", took)
	if took > limit {
		t.Errorf("a new mirror took %v", took)
	}
}
