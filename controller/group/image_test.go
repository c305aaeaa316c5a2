package group

import (
	"log/slog"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicelog/sluice/controller/config"
	"github.com/sluicelog/sluice/controller/coord"
	"github.com/sluicelog/sluice/controller/meta"
	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/kafkaproto/feature"
)

func TestConfigOfDefaults(t *testing.T) {
	static, _, err := config.NewStatic()
	if err != nil {
		t.Fatal(err)
	}
	want := DefaultConfig() // Kafka's, which keep no abandoned group
	want.KeepOffsets = true
	want.MaxAbandoned, want.MaxAbandonedBytes = 50_000, 128<<20
	if got := ConfigOf(config.NewResolver(static).Broker()); got != want {
		t.Errorf("the registry's defaults are\n%+v, ours\n%+v", got, want)
	}
}

// TestImageChanged deletes a topic in the metadata, and sees its offsets go.
func TestImageChanged(t *testing.T) {
	static, _, err := config.NewStatic()
	if err != nil {
		t.Fatal(err)
	}
	env := meta.Env{Static: static, Node: 1, Random: rand.NewChaCha8([32]byte{1})}
	img := meta.Empty()
	do := func(c meta.Command) *meta.Image {
		t.Helper()
		records, _, err := img.Execute(c, env)
		if err != nil {
			t.Fatal(err)
		}
		next, err := img.Apply(records...)
		if err != nil {
			t.Fatal(err)
		}
		return next
	}
	img = do(meta.InitCluster{ClusterID: "AAAAAAAAAAAAAAAAAAAAAQ"})
	img = do(meta.RegisterBroker{ID: 1, Directory: "d"})
	img = do(meta.CreateTopics{Topics: []meta.NewTopic{
		{Name: "t", Partitions: 2, Replication: 1}, {Name: "u", Partitions: 1, Replication: 1},
		{Name: "v", Partitions: 1, Replication: 1}, {Name: "w", Partitions: 1, Replication: 1},
	}})
	topics := ImageTopics(img)
	id, n, ok := topics.Topic("t")
	if !ok || n != 2 || id != img.Topic("t").ID {
		t.Fatalf("topic t: %v, %d, %v", id, n, ok)
	}
	if name, ok := topics.TopicName(id); !ok || name != "t" {
		t.Fatalf("topic of the id: %q, %v", name, ok)
	}
	if _, _, ok := topics.Topic("nope"); ok {
		t.Fatal("topic nope")
	}

	w := newWorld()
	defer func() { w.svc.Close() }()
	for _, name := range []string{"t", "u", "v", "w"} {
		w.topics[name] = imageTopic{img.Topic(name).ID, 1}
		req := kmsg.NewPtrOffsetCommitRequest()
		req.Version, req.Group = 8, "g"
		req.Topics = []kmsg.OffsetCommitRequestTopic{{
			Topic: name, Partitions: []kmsg.OffsetCommitRequestTopicPartition{{Offset: 5}},
		}}
		w.svc.OffsetCommit(nil, req, func(r *kmsg.OffsetCommitResponse) {
			if c := r.Topics[0].Partitions[0].ErrorCode; c != 0 {
				t.Fatalf("commit: %s", code(c))
			}
		})
	}
	left := func() (topics []string) {
		w.svc.Stats(func(gs []GroupStats) {
			for _, g := range gs {
				for _, o := range g.Offsets {
					topics = append(topics, o.Topic)
				}
			}
		})
		return topics
	}
	w.svc.ImageChanged(meta.Empty(), img)
	if got := left(); len(got) != 4 {
		t.Fatalf("creations took offsets: %v are left", got)
	}
	before, steps := img, w.svc.Counters().Steps.Load()
	img = do(meta.DeleteTopics{Topics: []meta.TopicRef{{Name: "v"}, {Name: "w"}}})
	w.svc.ImageChanged(before, img)
	if passes := w.svc.Counters().Steps.Load() - steps; passes != testShards || len(left()) != 2 {
		t.Fatalf("%v are left after %d passes over %d shards", left(), passes, testShards)
	}
	next := do(meta.DeleteTopics{Topics: []meta.TopicRef{{Name: "t"}}})
	w.svc.ImageChanged(img, next)
	if got := left(); len(got) != 1 || got[0] != "u" {
		t.Fatalf("left: %v", got)
	}
}

// The finalization stores the partition count at once, and does not wait for a check for expired offsets.
func TestFinalizationCountsEarlierCommits(t *testing.T) {
	r := &growingRig{shardRig: newShardRig(t, feature.Level12, nil)}
	w := newWorld()
	w.svc.Close()
	w.addTopic(OffsetsTopic, 1)
	w.topics["t"] = imageTopic{r.image.Topic("t").ID, 4}
	start := func() *Service {
		return New(Options{
			Clock: w.clock, Logger: slog.New(slog.DiscardHandler), Config: w.cfg, Image: r.options.Image,
			Topics: func() Topics { return w.topics },
			Open:   func(p int32) (coord.Log, error) { return w.log(p), nil },
		})
	}

	svc := start()
	commit := kmsg.NewPtrOffsetCommitRequest()
	commit.Version, commit.Group = 8, "g"
	commit.Topics = []kmsg.OffsetCommitRequestTopic{{Topic: "t", Partitions: []kmsg.OffsetCommitRequestTopicPartition{{Offset: 5}}}}
	svc.OffsetCommit(nil, commit, func(*kmsg.OffsetCommitResponse) {})
	svc.Join(Client{ID: "c"}, validJoin("g"), func() {}, func(*kmsg.JoinGroupResponse) {})

	before := r.image
	r.execute(meta.UpdateFeatures{Updates: []meta.FeatureUpdate{{Name: feature.Name, Level: int16(feature.Level13), Type: meta.FeatureUpgrade}}})
	svc.ImageChanged(before, r.image)
	svc.Close()

	r.grow(5)
	w.topics["t"] = imageTopic{r.image.Topic("t").ID, 5}
	svc = start()
	defer svc.Close()

	var got []kafkaproto.Offset
	svc.rt.Submit(0, &fetchInput{group: "g", topics: r.topic(0, 3, 4), epoch: -1}, func(out any, err error) {
		r.must(err)
		for _, p := range out.([]fetchedTopic)[0].partitions {
			got = append(got, p.offset)
		}
	})
	if want := []kafkaproto.Offset{5, -1, 0}; !slices.Equal(got, want) {
		t.Errorf("offsets %v, want %v", got, want)
	}
}
