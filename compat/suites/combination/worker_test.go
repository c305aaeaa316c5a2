package combination

import (
	"errors"
	"fmt"
	"io"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/sluicelog/sluice/compat/rigs/process"
	"github.com/sluicelog/sluice/controller/config"
)

// withQueueWork runs sluice queue work on a queue of its own during some actions. Every job must run, and none after a later
// job of its key. The queue's protection must still cover its dead letters after the actions.
func withQueueWork(actions []action) []action {
	const jobs, keys = 120, 6
	var worker *process.Cmd
	var mu sync.Mutex
	var log []string
	var said strings.Builder
	start := func(w *world) {
		w.do("queue create work -p 2 -r 3 --key-order --lock 4s --max-deliveries 10 --backoff 0 -c " + config.ProtectionKey + "=true")
		var input []string
		for n := range jobs {
			input = append(input, fmt.Sprint(n%keys, ":", n))
		}
		w.Sluice("produce work -K:", input...)
		service := process.NewServer(w.T, http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
			job, err := io.ReadAll(r.Body)
			if err != nil {
				return // the worker has given the job up
			}
			select {
			case <-time.After(100 * time.Millisecond):
				mu.Lock()
				defer mu.Unlock()
				log = append(log, string(job))
			case <-r.Context().Done():
			}
		}))
		service.Start()
		worker = w.Command("queue work work --concurrency 3 --until-empty --post " + service.URL)
		worker.Stderr = &said
		w.Must(worker.Start())
	}
	finish := func(w *world) {
		if err := worker.Wait(); err != nil {
			w.T.Fatalf("sluice queue work: %v\n%s", err, &said)
		}
		mu.Lock()
		defer mu.Unlock()
		var done [keys]int
		for _, line := range log {
			n, err := strconv.Atoi(line)
			w.Must(err)
			if next := done[n%keys]; n/keys != next && n/keys != next-1 {
				w.T.Fatalf("job %d ran after %d jobs of its key:\n%s", n, next, &said)
			}
			done[n%keys] = n/keys + 1
		}
		if slices.Min(done[:]) != jobs/keys {
			w.T.Fatalf("the keys have had %v of their %d jobs:\n%s", done, jobs/keys, &said)
		}
		w.deleteProtectedQueue("work")
	}
	return slices.Concat([]action{{"start queue work", start}}, actions, []action{{"finish queue work", finish}})
}

// deleteProtectedQueue requires that the dead letters' protection lasts as long as that of their queue.
func (w *world) deleteProtectedQueue(name string) {
	admin := kadm.NewClient(w.Connect())
	defer admin.Close()
	w.Eventually(func() error { // An election may be in progress.
		if deleted, err := admin.DeleteTopic(w.T.Context(), "dlq."+name); !errors.Is(deleted.Err, kerr.PolicyViolation) {
			return errors.Join(err, fmt.Errorf("the deletion of the dead letters was not rejected: %+v", deleted))
		}
		return nil
	})

	w.do("topic alter " + name + " -c " + config.ProtectionKey + "=false")
	w.Poll("the brokers to lift the protection", func() bool {
		r := w.Try("queue delete " + name + " --yes")
		if strings.Contains(r.Stderr, config.ProtectionKey) {
			return false
		}
		w.Must(r.Err())
		return true
	})
}
