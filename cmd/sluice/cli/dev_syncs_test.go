package cli

import (
	"context"
	"io"
	"slices"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/sluicelog/sluice/log/vfs"
)

func TestDevSyncsOnlyOnRequest(t *testing.T) {
	t.Setenv("TMPDIR", t.TempDir())
	for _, flags := range []string{"", "--override sluice.durability=strict", "--override sluice.durability=relaxed"} {
		var syncs atomic.Int64
		counting := Surroundings{WrapFS: func(under vfs.FS) vfs.FS {
			fsys := vfs.Inject(under)
			fsys.Hook(func(op vfs.Op, _ string) error {
				if op&(vfs.OpSync|vfs.OpSyncDir|vfs.OpSyncFS) != 0 {
					syncs.Add(1)
				}
				return nil
			})
			return fsys
		}}

		ctx, cancel := context.WithCancel(t.Context())
		r := &running{t: t, cancel: cancel, done: make(chan int, 1)}
		go func() {
			r.done <- counting.Run(ctx, strings.Fields("dev --port 0 "+flags), nil, nil, io.Discard, &r.errOut)
		}()
		r.await("first screen", func(_, said string) bool { return strings.Contains(said, "deleted on exit") })
		if code := r.stop(); code != 0 || (syncs.Load() > 0) != (flags != "") {
			t.Errorf("dev %s: exit %d after %d syncs", flags, code, syncs.Load())
		}
	}
}

func TestOnlyNewLocalClustersHaveFewInternalPartitions(t *testing.T) {
	const few = "transaction.state.log.num.partitions=3"
	const replaced, own = "offsets.topic.num.partitions=3", "offsets.topic.num.partitions=7"
	arguments := func(l *local) []string {
		flags := localFlags{n: 3, port: 19092, overrides: []string{own}, overridesSet: true}
		if err := flags.plan(l); err != nil {
			t.Fatal(err)
		}
		return l.arguments(&l.state.Brokers[0])
	}

	args := arguments(&local{})
	if !slices.Contains(args, few) || !slices.Contains(args, own) || slices.Contains(args, replaced) {
		t.Errorf("a new cluster starts with %q", args)
	}

	older := localState{Version: 1, Founders: 1, Brokers: []localBroker{{Broker: 1, Port: 19092}}}
	if args := arguments(&local{state: older}); slices.Contains(args, few) {
		t.Errorf("an existing cluster starts with %q", args)
	}
}
