package tiering

import (
	"bytes"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/sluicelog/sluice/compat/rigs/bubble"
	"github.com/sluicelog/sluice/compat/rigs/cluster"
	"github.com/sluicelog/sluice/compat/rigs/site"
)

// filesWith returns the files of every broker and of the bucket that contain some bytes.
func (r *rig) filesWith(text string) (names []string) {
	roots := []string{r.dir}
	for i := range r.Brokers {
		roots = append(roots, r.Path(i+1))
	}
	for _, root := range roots {
		r.Must(filepath.WalkDir(root, func(name string, _ fs.DirEntry, _ error) error {
			if content, _ := os.ReadFile(name); bytes.Contains(content, []byte(text)) { // A file may go meanwhile.
				names = append(names, name)
			}
			return nil
		}))
	}
	return names
}

func TestErasureLeavesNoBytes(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		dir := t.TempDir()
		r := &rig{site.New(t, 3, cluster.Options{Overrides: append(slices.Clone(fast), "sluice.remote.url=file://"+dir, "log.cleaner.backoff.ms=500")}), dir}
		r.Start()
		r.Sluice("topic create people -p 3 -r 3 -c cleanup.policy=compact -c remote.storage.enable=true -c file.delete.delay.ms=5000")
		r.Healthy()
		options := []kgo.Opt{kgo.ProducerBatchCompression(kgo.NoCompression()), kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.DefaultProduceTopic("people")}
		plain, transactional := r.Connect(options...), r.Connect(append(options, kgo.TransactionalID("writer"))...)
		write := func(cl *kgo.Client, partition int32, key, value string) {
			r.Must(cl.ProduceSync(t.Context(), &kgo.Record{Partition: partition, Key: []byte(key), Value: []byte(value)}).FirstErr())
		}
		for i := range 150 { // more versions than one page of a lookup
			write(plain, 0, "ada", fmt.Sprint("secret-", i))
		}
		write(plain, 1, "ada", "secret-of-another-partitioner")
		write(plain, 1, "bob", "stays")
		r.Must(transactional.BeginTransaction())
		write(transactional, 2, "ada", "secret-aborted")
		r.Must(transactional.EndTransaction(t.Context(), kgo.TryAbort))
		r.Eventually(func() error {
			_, err := r.Match(1, `ada +1 +bucket +- +never`, "topic erase people ada --check")
			return err
		})
		r.Expect(1, `ada +0 +segment +1,2,3 +never(?s:.*)ada +2 +segment +1,2,3 +unknown`, "topic erase people ada --check --wait")

		r.Expect(4, `(?s)would erase key "ada" in people/0.*max.compaction.lag.ms`, "topic erase people ada --dry-run")
		r.Stop(3)
		r.Expect(4, `(?s)wrote 2 tombstones.*max.compaction.lag.ms`, "topic erase people ada carol --yes")
		r.Sluice("topic alter people -c max.compaction.lag.ms=3000 --yes")
		time.Sleep(time.Minute)
		r.Expect(6, `replica +3 +unknown +its broker is down`, "topic erase people ada --check --wait --timeout 90s")
		if len(r.filesWith("secret")) == 0 {
			t.Error("the stopped broker has no value")
		}
		r.Start(3)
		r.Expect(0, `(?s)standby.*no value of 1 key`, "topic erase people ada --wait")
		if left := r.filesWith("secret"); len(left) > 0 {
			t.Errorf("the check passed, but values are in %v", left)
		}
		r.Expect(0, "stays", "get people bob")

		restoreBucket := r.BackUp(dir)
		r.Must(os.RemoveAll(dir))
		r.Must(os.Mkdir(dir, 0o700)) // as if it were not mounted
		for range 2 {                // before and after the ownership lapses
			r.Expect(6, `bucket +- +unknown`, "topic erase people ada --check")
			time.Sleep(10 * time.Second)
		}
		restoreBucket()
	})
}
