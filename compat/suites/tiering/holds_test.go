//go:build synctests

package tiering

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/sluicelog/sluice/compat/rigs/bubble"
	"github.com/sluicelog/sluice/compat/rigs/cluster"
	"github.com/sluicelog/sluice/compat/rigs/site"
)

// TestOneHeldObjectKeepsNoOther has the store refuse to delete the first object, after a trim and after the topic's deletion.
func TestOneHeldObjectKeepsNoOther(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		settings := site.NewStore(t).Settings()
		s := site.Start(t, 1, settings...)
		objects := func() []string {
			all, err := filepath.Glob(strings.TrimPrefix(settings[0], "sluice.remote.url=file://") + "/topics/*/*/*.data")
			s.Must(err)
			return all
		}
		upload := func(from, to int) {
			before := objects()
			s.Produce("orders", from, to)
			s.Poll("a new object", func() bool {
				return slices.ContainsFunc(objects(), func(name string) bool { return !slices.Contains(before, name) })
			})
		}
		s.Sluice("topic create orders -p 1 -c remote.storage.enable=true")
		upload(0, 10)
		held := objects()[0]
		s.Must(os.Chmod(held, 0o400))
		onlyHeld := func() bool { return slices.Equal(objects(), []string{held}) }
		for end := 20; end <= 30; end += 10 { // The second round's garbage is newer than the sweep that fails.
			upload(end-10, end)
			s.Sluice(fmt.Sprintf("topic trim orders --to %d --yes", end))
			s.Poll("the other objects to go", onlyHeld)
		}
		upload(30, 40)
		s.Sluice("topic delete orders --yes")
		cleared := s.Problem("remote_purge_failing")
		s.Poll("the other objects to go", onlyHeld)
		s.Must(os.Chmod(held, 0o600))
		cleared()
		s.Poll("the last object to go", func() bool { return len(objects()) == 0 })
	})
}

// Clients cannot reach a dedicated controller, so the brokers report for it.
func TestProblemsOfADedicatedController(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		dir := t.TempDir()
		settings := append(slices.Clone(fast), "sluice.remote.url=file://"+dir, "sluice.remote.storage.enable.default=true")
		controllers, brokers := cluster.NewSeparate(t, 1, 1, cluster.Options{Overrides: settings, ReadyWithin: site.Patience})
		cluster.StartAll(t, slices.Concat(controllers, brokers))
		r := &rig{site.Of(t, brokers...), dir}
		r.awaitOwned()
		r.Sluice("topic create orders -p 1")
		r.Produce("orders", 0, 3)
		r.awaitUploadedTo("orders", 3)
		held := r.objects(".data")[0]
		r.Must(os.Chmod(held, 0o400))
		r.Sluice("topic delete orders --yes")
		cleared := r.Problem("remote_purge_failing")
		r.Must(os.Chmod(held, 0o600))
		cleared()

		r.Sluice("queue create jobs -p 1")
		blocker, block := r.begin("dlq.jobs", "blocker")
		block("open")
		r.Produce("jobs", 0, 3)
		r.Sluice("consume jobs --share -g jobs -n 3")
		cleared = r.Problem("copy_behind")
		r.Await("are behind: dlq.jobs/0; ", "remote status")
		r.Must(blocker.EndTransaction(t.Context(), false))
		cleared()
	})
}
