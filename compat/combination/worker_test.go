package combination

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"time"

	"github.com/sluicelog/sluice/compat/internal/site"
)

// withQueueWork runs sluice queue work on a queue of its own during some actions. Every job must run, and none after a later
// job of its key.
func withQueueWork(actions []action) []action {
	const jobs, keys = 120, 6
	var worker *exec.Cmd
	var log string
	var said strings.Builder
	start := func(w *world) {
		w.do("queue create work -p 2 -r 3 --key-order --lock 4s --max-deliveries 10")
		var input []string
		for n := range jobs {
			input = append(input, fmt.Sprint(n%keys, ":", n))
		}
		w.Sluice("produce work -K:", input...)
		worker, log = w.Command("queue work work --concurrency 3 --until-empty"), filepath.Join(w.T.TempDir(), "log")
		worker.Args, worker.Stderr = append(worker.Args, "--", "sh", "-c", `sleep 0.1; echo $(cat) >>"$0"`, log), &said
		w.Must(worker.Start())
		w.T.Cleanup(func() { _ = worker.Process.Kill() })
	}
	finish := func(w *world) {
		defer time.AfterFunc(site.Patience, func() { _ = worker.Process.Signal(syscall.SIGTERM) }).Stop()
		w.Must(worker.Wait())
		text, err := os.ReadFile(log)
		w.Must(err)
		var done [keys]int
		for _, line := range strings.Fields(string(text)) {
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
		w.do("queue delete work --yes")
	}
	return slices.Concat([]action{{"start queue work", start}}, actions, []action{{"finish queue work", finish}})
}
