package chaos

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/sluicelog/sluice/compat/rigs/cluster"
	rig "github.com/sluicelog/sluice/compat/rigs/site"
)

// fileKind is a part of a data directory.
type fileKind struct {
	name     string
	patterns []string
	// afterKill means that a clean stop leaves no such file.
	afterKill bool
}

var fileKinds = []fileKind{
	{name: "segment", patterns: []string{lasting + "-[0-9]/*.log"}},
	{name: "sidecar", patterns: []string{
		lasting + "-[0-9]/*index", lasting + "-[0-9]/*.sum*", lasting + "-[0-9]/*.producers", lasting + "-[0-9]/*.metadata",
		lasting + "-[0-9]/leader-epoch-*", "headers/*",
	}},
	{name: "internal", patterns: []string{"__consumer_offsets-[0-9]/*.log", "__*_state-[0-9]/*.log"}},
	{name: "journal", patterns: []string{"journal/*"}},
	{name: "wal", patterns: []string{"wal/*"}, afterKill: true},
	{name: "metadata", patterns: []string{"__cluster_metadata-0/*"}},
	{name: "identity", patterns: []string{"incarnation.json", "meta.properties", "quorum.json", "sluice.format"}},
}

// truncation is a file that has lost its end.
type truncation struct {
	name       string // in the data directory; empty if there was no such file
	used, kept int    // bytes before and after, without the zeros at the end of a preallocated file
	killed     bool
	original   []byte
}

// String describes the truncation for the test's log.
func (c truncation) String() string {
	return fmt.Sprintf("%q was truncated from %d to %d bytes (killed: %t)", c.name, c.used, c.kept, c.killed)
}

// truncateFile stops or kills a broker, and truncates one of its files of a kind: to nothing, by a few bytes, or anywhere.
func truncateFile(b *cluster.Broker, kind fileKind, rng *rand.Rand) (truncation, error) {
	c := truncation{killed: rng.IntN(2) == 0 || kind.afterKill}
	draws := rand.New(rand.NewPCG(rng.Uint64(), 0)) // The files depend on timing, and must not change the later faults.
	if c.killed {
		b.Kill()
	} else if err := b.Stop(); err != nil {
		return c, err
	}

	var names []string
	for _, pattern := range kind.patterns {
		matches, _ := filepath.Glob(filepath.Join(b.DataDir(), pattern)) // the pattern is valid
		names = append(names, matches...)
	}
	for _, i := range draws.Perm(len(names)) {
		content, err := os.ReadFile(names[i])
		if err != nil {
			return c, err
		}
		c.used = len(bytes.TrimRight(content, "\x00"))
		if c.used == 0 {
			continue
		}

		c.name = strings.TrimPrefix(names[i], b.DataDir()+"/")
		c.original = content
		c.kept = []int{0, max(0, c.used-1-draws.IntN(16)), draws.IntN(c.used), draws.IntN(c.used)}[draws.IntN(4)]
		return c, os.Truncate(names[i], int64(c.kept))
	}
	return c, nil
}

// truncate cuts the end off a file of one broker in a healthy cluster. The broker must heal, with no other help than the
// manual prescribes, and then serve the same records as the other replicas.
func (w *world) truncate() fault {
	kind := fileKinds[w.rng.IntN(len(fileKinds))]
	one := w.some(1)[0]
	w.sluice("cluster", "wait", "--healthy")
	c, err := truncateFile(w.brokers[one], kind, w.rng)
	if err != nil {
		w.t.Fatal(err)
	}
	return fault{what: fmt.Sprintf("on %d, %s", one, c), goesOn: true, undo: func() { w.heal(one, c) }}
}

// healsWithin covers two starts, a copy of all replicas and their comparison on a busy machine.
const healsWithin = 3 * time.Minute

// heal starts a broker after a truncation. It may exit once.
func (w *world) heal(place int, c truncation) {
	b := w.brokers[place]
	rig.Must(w.t, b.Launch())

	helped := false
	err := untilWithin(healsWithin, "healed", func(ctx context.Context) error {
		if err := b.AwaitReady(); err != nil || !b.Running() {
			if helped || b.Running() {
				w.t.Fatalf("broker %d does not start after %s: %v\n%s", place, c, err, lastLine(b))
			}
			helped = true
			w.say("broker %d has exited: %s", place, lastLine(b))
			w.followRemedy(b, c.name)
			return errors.Join(b.Launch(), errors.New("it has just started"))
		}
		if err := w.site().Try("cluster wait --healthy --timeout=2s").Err(); err != nil {
			return err
		}
		return w.compareReplicas(ctx, w.numbers[place])
	})
	if err != nil {
		w.t.Errorf("broker %d, after %s: %v", place, c, err)
	}
}

// followRemedy does what docs/reference/recovery.md prescribes for a broker of a cluster that exits because of a corrupt file.
func (w *world) followRemedy(b *cluster.Broker, name string) {
	isIdentity := filepath.Dir(name) == "."
	if isIdentity && !strings.Contains(lastLine(b), name) {
		w.t.Errorf("the broker's last words do not name %s: %s", name, lastLine(b))
	}

	switch {
	case name == "incarnation.json":
		rig.Must(w.t, os.Remove(filepath.Join(b.DataDir(), name)))
		rig.Must(w.t, w.site().Exec("", "recover", b.DataDir(), "--restored", "--yes").Err())
	case slices.Contains([]string{"meta.properties", "quorum.json", "sluice.format"}, name):
		rig.Must(w.t, removeMatches(b.DataDir(), "*"))
	}
}

func lastLine(b *cluster.Broker) string {
	output := b.Output()
	return output[strings.LastIndexByte(output, '\n')+1:]
}
