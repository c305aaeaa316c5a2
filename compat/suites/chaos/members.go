package chaos

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/sluicelog/sluice/compat/rigs/cluster"
)

// What is done here about brokers that come and go is what docs/reference/cluster.md tells operators to do.

// wipe is a disk that is lost. Its broker comes back with an empty one, under a number that nobody had; then
// the lost one is given up.
func (w *world) wipe() fault {
	one := w.some(1)[0]
	if w.isController(one) {
		return w.wipeController(one)
	}
	lost := w.numbers[one]
	w.brokers[one].Kill()
	w.join(one)
	w.sluice("cluster", "drain", fmt.Sprint(lost), "--wait")
	w.sluice("cluster", "remove", fmt.Sprint(lost))
	w.sluice("cluster", "wait", "--healthy")
	return fault{what: fmt.Sprintf("%d lost its disk and is %d now", lost, w.numbers[one]), goesOn: true}
}

// guest is a broker that joins under load, is given its share, gives it back and leaves for good.
func (w *world) guest() fault {
	at := w.size() + 1 // the network has a place more than there are brokers
	w.join(at)
	number := w.numbers[at]
	err := until("given a share", func(ctx context.Context) error { return w.hasReplicas(ctx, number) })
	if err != nil {
		w.t.Errorf("broker %d: %v", number, err)
	}
	w.sluice("cluster", "drain", fmt.Sprint(number), "--wait")
	if err := w.brokers[at].Stop(); err != nil {
		w.t.Errorf("broker %d: %v", number, err)
	}
	w.sluice("cluster", "remove", fmt.Sprint(number))
	w.sluice("cluster", "wait", "--healthy")
	return fault{what: fmt.Sprintf("%d has come and gone", number), goesOn: true}
}

// join starts a broker with an empty disk, under the next number.
func (w *world) join(at int) {
	w.last++
	w.numbers[at] = w.last
	w.put(at)
	entries, err := os.ReadDir(w.brokers[at].DataDir())
	for _, e := range entries {
		err = errors.Join(err, os.RemoveAll(filepath.Join(w.brokers[at].DataDir(), e.Name())))
	}
	if err != nil {
		w.t.Error(err)
	}
	w.start(at)
}

// sluice runs one of its commands against the cluster, again while it is refused: a topic that was made a
// moment ago may stand on a broker that is to go.
func (w *world) sluice(arguments ...string) {
	began, line := time.Now(), strings.Join(arguments, " ")
	arguments = append(arguments, "--bootstrap-server", strings.Join(w.seeds, ","), "--timeout", "30s")
	err := until("done", func(ctx context.Context) error {
		out, err := exec.Command(cluster.Binary(w.t), arguments...).CombinedOutput()
		if err != nil {
			err = fmt.Errorf("%w: %s", err, out)
		}
		return err
	})
	if err != nil {
		w.t.Errorf("sluice %s: %v", line, err)
	}
	w.say("%s: %s", line, time.Since(began).Round(time.Millisecond))
}

// hasReplicas is an error until a broker has some.
func (w *world) hasReplicas(ctx context.Context, number int32) error {
	cl, err := kgo.NewClient(kgo.SeedBrokers(w.seeds...))
	if err != nil {
		return err
	}
	defer cl.Close()
	topics, err := kadm.NewClient(cl).ListTopicsWithInternal(ctx)
	has := false
	topics.EachPartition(func(p kadm.PartitionDetail) { has = has || slices.Contains(p.Replicas, number) })
	if err == nil && !has {
		err = errors.New("it has no replicas")
	}
	return err
}
