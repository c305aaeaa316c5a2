//go:build kafka

package positions

import (
	"crypto/rand"
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/sluicelog/sluice/compat/rigs/cluster"
	"github.com/sluicelog/sluice/compat/rigs/site"
	"github.com/sluicelog/sluice/kafkaproto/feature"
	"github.com/sluicelog/sluice/kafkaproto/restore"
)

func TestMain(m *testing.M) { os.Exit(cluster.Main(m)) }

// archive is a deleted topic with one record, which the bucket still has.
const archive = "archive"

func settings() []string {
	return []string{"group.initial.rebalance.delay.ms=0", "group.streams.initial.rebalance.delay.ms=0", "auto.create.topics.enable=false"}
}

// world is what all trials share.
type world struct {
	// The groups run on cluster, and the mirrors copy from source.
	cluster, source *site.Site
	programs        *programs
	// isEarlier is true for a binary below feature level 14.
	isEarlier bool
	probes    atomic.Int64
}

func startWorld(t *testing.T) *world {
	secret := filepath.Join(t.TempDir(), "secret")
	site.Must(t, os.WriteFile(secret, []byte(rand.Text()+rand.Text()), 0o600))

	w := &world{source: site.Start(t, 1, append(settings(), "sluice.http.listeners=")...)}
	w.cluster = site.Start(t, 3, slices.Concat(settings(), site.NewStore(t).Settings(), []string{
		"sluice.remote.delete.delay.ms=3600000", "offsets.topic.num.partitions=6", "sluice.peer.secret.file=" + secret,
		"default.replication.factor=1", "offsets.topic.replication.factor=1", // The leaders still differ from the coordinator.
		"authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer", "allow.everyone.if.no.acl.found=true",
	})...)
	w.cluster.Healthy()
	w.programs = startPrograms(t, w.cluster.Servers())

	var version struct {
		Level int `json:"disk_format"`
	}
	site.Must(t, json.Unmarshal([]byte(w.cluster.Exec("", "version", "-o", "json").Stdout), &version))
	w.isEarlier = version.Level < int(feature.Level14)

	w.cluster.Sluice("topic create -p 1 -c remote.storage.enable=true " + archive)
	w.cluster.Sluice("produce "+archive, "old")
	w.cluster.AwaitBackup(hasRecord)
	w.cluster.Sluice("topic delete --yes " + archive)
	return w
}

func hasRecord(p restore.Partition) error {
	if p.Topic == archive && p.End < 1 {
		return fmt.Errorf("the bucket has no record of %s", archive)
	}
	return nil
}

func TestPositions(t *testing.T) {
	w := startWorld(t)
	for _, r := range bystanders {
		w.play(t, r, func(client) []string { return r.want })
	}
	for _, r := range keepers {
		w.play(t, r, func(c client) []string {
			savedItself := c.name == "connect" && r.name == "quiet partition" // Connect commits all of its partitions.
			if w.isEarlier && !savedItself {
				return r.earlier
			}
			return r.want
		})
	}

	t.Run("MirrorMaker", func(t *testing.T) {
		t.Parallel()
		movedByMirrorMaker(newTrial(w, w.cluster.For(t), clients[0], "moved"))
	})
}

// play runs a case with each client that is able to.
func (w *world) play(t *testing.T, r row, want func(client) []string) {
	for _, c := range clients {
		if c.can&r.needs != r.needs {
			continue
		}

		t.Run(fmt.Sprint(r.name, "/", c), func(t *testing.T) {
			t.Parallel()
			trial := newTrial(w, w.cluster.For(t), c, fmt.Sprint(c, "-", strings.ReplaceAll(r.name, " ", "_")))
			trial.create(trial.first)
			trial.want(r.play(trial), want(c)...)
		})
	}
}

// movedByMirrorMaker continues a group on another cluster. It has skipped the old records, and must not find them there.
func movedByMirrorMaker(target *trial) {
	topic := target.first
	source := target.on(target.world.source.For(target.T))
	source.create(topic)
	source.write(topic, 0, "old")
	source.write(topic, 1, "old")
	r := source.begin(topic)
	source.write(topic, 0, "read") // MirrorMaker translates only the offset after the last record exactly.
	source.Poll("the last record", func() bool { return slices.Contains(r.events("record"), "read") })
	r.stop()
	end := source.committed()

	mirrorMaker := *source
	mirrorMaker.client.name = "mirrormaker"
	mirrorMaker.join(topic)
	target.Poll("the translated offset", func() bool { return target.committed() == end })
	source.write(topic, 0, "unread")
	target.awaitRecords(topic, end+1)
	target.want(source.catchUp(target.join(topic), topic, 0, 1), "unread")

	target.group = "copied"
	target.want(source.catchUp(target.start(topic, "earliest", "commit"), topic, 0, 1), "old", "old", "read", "unread")
}
