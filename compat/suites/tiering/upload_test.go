package tiering

import (
	"context"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/sluicelog/sluice/compat/rigs/bubble"
	"github.com/sluicelog/sluice/compat/rigs/site"
	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/kafkaproto/batch"
	"github.com/sluicelog/sluice/log/bucket"
	"github.com/sluicelog/sluice/log/remote"
)

// uploaded is a topic of one partition, with segments of 1 MiB, and its prefix in the directory store.
type uploaded struct {
	*rig
	topic  string
	prefix bucket.Partition
	store  bucket.Store
	end    int // the number of records written
}

func (r *rig) newUploaded(topic, flags string) *uploaded {
	r.T.Helper()
	r.Sluice("topic create " + topic + " -p 1 -r 3 -c segment.bytes=1048576 " + flags)
	u := &uploaded{rig: r, topic: topic, store: bucket.Dir(r.dir)}
	r.Eventually(func() error {
		admin := kadm.NewClient(r.Connect())
		defer admin.Close()
		topics, err := admin.ListTopics(r.T.Context(), topic)
		if u.prefix.Topic = kafkaproto.TopicID(topics[topic].ID); err == nil && u.prefix == (bucket.Partition{}) {
			err = fmt.Errorf("%s has no id yet", topic)
		}
		return err
	})
	return u
}

// write produces n records of 4 KiB. Each value begins with the record's offset, and the key is that modulo keys.
func (u *uploaded) write(n, keys int) {
	u.T.Helper()
	var records []*kgo.Record
	for ; len(records) < n; u.end++ {
		records = append(records, &kgo.Record{Topic: u.topic, Key: []byte(strconv.Itoa(u.end % keys)), Value: fmt.Appendf(nil, "%-4096d", u.end)})
	}
	u.send(records...)
}

func (u *uploaded) send(records ...*kgo.Record) {
	u.T.Helper()
	ctx, cancel := context.WithTimeout(u.T.Context(), site.Patience)
	defer cancel()
	c := u.Connect(kgo.ProducerBatchCompression(kgo.NoCompression()), kgo.ProducerBatchMaxBytes(128<<10))
	defer c.Close()
	u.Must(c.ProduceSync(ctx, records...).FirstErr())
}

// awaitManifest waits until the newest manifest satisfies a condition, and the prefix has nothing but it and its objects.
func (u *uploaded) awaitManifest(want func(*bucket.Manifest) bool) (m *bucket.Manifest) {
	u.T.Helper()
	u.Eventually(func() (err error) {
		if m, _, err = remote.NewestManifest(u.T.Context(), u.store, u.prefix); err != nil {
			return err
		}
		if files, _ := os.ReadDir(filepath.Join(u.dir, u.prefix.Prefix())); !want(m) || len(files) != len(m.Objects)+1 {
			return fmt.Errorf("after %d records, the manifest is %+v and the prefix has %v", u.end, m, files)
		}
		return nil
	})
	return m
}

func (u *uploaded) complete(m *bucket.Manifest) bool { return int(m.End) == u.end }

// readsToEnd consumes from the log start, and returns that offset.
func (u *uploaded) readsToEnd() (start int) {
	u.T.Helper()
	lines := strings.Split(strings.TrimSpace(u.Sluice(`consume -e -f %o:%v\n `+u.topic)), "\n")
	start = u.end - len(lines)
	for i, line := range lines {
		if want := fmt.Sprintf("%d:%[1]d", start+i); strings.TrimSpace(line) != want {
			u.T.Fatalf("record %d of %d is %.20q, want %q", i, len(lines), line, want)
		}
	}
	return start
}

func TestUploadsSurviveKilledLeaders(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		r := start(t, 3, twoPhase...)
		r.failOverPair()
		u := r.newUploaded("events", "-c remote.storage.enable=true -c local.retention.bytes=1")
		for range 2 {
			u.write(600, 10)
			leader := r.Leader(u.topic)
			leader.Kill()
			u.write(300, 10)
			leader.Restart()
			r.Healthy()
		}
		m := u.awaitManifest(u.complete)
		r.awaitEvicted(u.topic)
		r.Leader(u.topic).Kill()
		u.write(1, 10)
		if start := u.readsToEnd(); start != 0 || m.Objects[0].Base != 0 {
			t.Errorf("the log starts at %d, and the manifest is %+v", start, m)
		}
		u.awaitManifest(u.complete)
	})
}

// Dynamic settings: remote.storage.enable, remote.log.delete.on.disable, local.retention.bytes.
func TestEnablingAndDisablingOnAnExistingTopic(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		r := start(t, 3)
		u := r.newUploaded("events", "")
		u.write(900, 10)
		r.Sluice("topic alter events -c remote.storage.enable=true -c local.retention.bytes=1")
		u.awaitManifest(u.complete)
		r.awaitEvicted(u.topic)
		if start := u.readsToEnd(); start != 0 {
			t.Fatalf("the tiered log starts at %d", start)
		}

		r.Expect(1, "remote.log.delete.on.disable", "topic alter events -c remote.storage.enable=false")
		r.Sluice("topic alter events -c remote.storage.enable=false -c remote.log.delete.on.disable=true")
		u.awaitManifest(func(m *bucket.Manifest) bool { return m.State == bucket.Off })
		u.write(10, 10)
		if start := u.readsToEnd(); start == 0 || start > 900 {
			t.Fatalf("without its objects, the log starts at %d", start)
		}

		r.Sluice("topic alter events -c remote.storage.enable=true")
		u.write(600, 10)
		u.awaitManifest(u.complete)
		if start := u.readsToEnd(); start > 900 {
			t.Errorf("after enabling again, the log starts at %d", start)
		}
	})
}

func TestBackupOfACompactedTopicFollowsItsCleaning(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		const keys = 10
		r := start(t, 3, "log.cleaner.backoff.ms=200")
		u := r.newUploaded("state", "-c cleanup.policy=compact -c min.cleanable.dirty.ratio=0.01 -c delete.retention.ms=1")
		u.write(600, keys)
		r.Sluice("topic alter state -c remote.storage.enable=true")
		u.awaitManifest(u.complete)
		u.send(&kgo.Record{Topic: u.topic, Key: []byte("9")})
		u.end++
		r.Leader(u.topic).Kill()
		u.write(1500, keys-1)

		m := u.awaitManifest(func(m *bucket.Manifest) bool { return u.complete(m) && m.Pointer(0).Bytes < 3<<20 })
		got, want := map[string]string{}, map[string]string{}
		for _, o := range m.Objects {
			r.Must(remote.ScanObject(t.Context(), u.store, u.prefix, o, func(b batch.Batch) error {
				return b.Each(1<<20, func(rec *batch.Record) (bool, error) {
					if got[string(rec.Key)] = strings.TrimSpace(string(rec.Value)); rec.Value == nil {
						delete(got, string(rec.Key))
					}
					return true, nil
				})
			}))
		}
		for off := u.end - keys + 1; off < u.end; off++ {
			want[strconv.Itoa(off%(keys-1))] = strconv.Itoa(off)
		}
		if m.State != bucket.Backup || !maps.Equal(got, want) {
			t.Errorf("the backup %+v holds %v, want %v", m, got, want)
		}
	})
}
