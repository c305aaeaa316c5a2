package chaos

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/sluicelog/sluice/compat/rigs/cluster"
	"github.com/sluicelog/sluice/compat/rigs/history"
	"github.com/sluicelog/sluice/compat/rigs/seed"
	rig "github.com/sluicelog/sluice/compat/rigs/site"
	"github.com/sluicelog/sluice/compat/rigs/volume"
	"github.com/sluicelog/sluice/kafkaproto/tier"
)

// TestPowerLossAlone shows that the fault drops what is not synced: the same losses of power cost a relaxed broker
// acknowledged records, and a strict one none.
func TestPowerLossAlone(t *testing.T) {
	for _, kind := range []volume.FileSystem{volume.Ext4, volume.XFS} {
		for _, durability := range []string{"strict", "relaxed"} {
			t.Run(fmt.Sprint(kind, "/", durability), func(t *testing.T) {
				t.Parallel()
				m := newMachine(t, kind)
				requires(t, m.noVolume)
				s := rig.New(t, 1, m.host(cluster.Options{Overrides: []string{"sluice.durability=" + durability}}))
				s.Start()

				// A relaxed broker syncs every few seconds, so one loss of power can come too late.
				var found []history.Violation
				for n, kept := range []float64{0, 0.5, 0, 0} {
					loss := volume.Loss{Kept: kept, Seed: seed.OfCommit()}
					found = append(found, writeAndLosePower(s, m.volume, fmt.Sprint("t", n), loss)...)
				}

				if durability == "strict" {
					report(t, found)
				} else if !slices.ContainsFunc(found, func(v history.Violation) bool { return v.Rule == "lost" }) {
					t.Errorf("no acknowledged record was lost: %v", found)
				}
			})
		}
	}
}

// writeAndLosePower cuts the power of a single broker just after its last acknowledgement, and checks the history.
func writeAndLosePower(s *rig.Site, v *volume.Volume, topic string, loss volume.Loss) []history.Violation {
	s.Sluice("topic create " + topic)
	load := history.Start(history.Options{Seeds: s.Seeds(), Places: []history.Place{{Topic: topic}}, Seed: loss.Seed, Writers: 2})
	s.Poll("acknowledged records", func() bool { return load.Acked() >= 200 })
	s.Must(errors.Join(load.Stop()...))

	s.Must(cutPower(map[*cluster.Broker]*volume.Volume{s.Brokers[0]: v}, loss))
	s.Start()

	h, err := load.Finish()
	s.Must(err)
	return history.Check(h)
}

// TestClockMovesOnlyItsBroker reads a broker's clock from the times that it gives to records.
func TestClockMovesOnlyItsBroker(t *testing.T) {
	clock, err := cluster.NewClock(t)
	requires(t, err)
	s := rig.New(t, 1, cluster.Options{Binary: clock.Binary})
	s.Start()
	s.Sluice("topic create t -c message.timestamp.type=LogAppendTime")

	for n, ahead := range []time.Duration{0, 400 * day, -3 * time.Second, -20 * 365 * day} {
		s.Must(clock.Set(ahead))
		if n%2 == 1 {
			s.Start()
		}

		before := time.Now().Truncate(time.Millisecond)
		s.Produce("t", n, n+1)
		reader := s.Connect(kgo.ConsumePartitions(map[string]map[int32]kgo.Offset{"t": {0: kgo.NewOffset().At(int64(n))}}))
		fetches := reader.PollRecords(t.Context(), 1)
		s.Must(fetches.Err())
		reader.Close()

		if at := fetches.Records()[0].Timestamp.Add(-ahead); at.Before(before) || at.After(time.Now()) {
			t.Errorf("a clock that is %s ahead is off by %s", ahead, at.Sub(before))
		}
	}
}

// TestTruncatedFilesAlone truncates a file of most kinds on a single broker. The broker must serve every acknowledged record,
// or else exit or list a problem. `sluice recover` must then list every record that is lost, or a file that identifies
// the directory is restored. The amount is a number of files.
func TestTruncatedFilesAlone(t *testing.T) {
	// The topic has no groups or transactions.
	kinds := slices.DeleteFunc(slices.Clone(fileKinds), func(k fileKind) bool { return k.name == "internal" })
	amount := tier.Of(t, uint64(len(kinds)), seed.OfCommit())
	t.Run("files", func(t *testing.T) {
		for n := range amount.Seeds() {
			kind := kinds[n%uint64(len(kinds))]
			t.Run(fmt.Sprint(kind.name, "-", n), func(t *testing.T) {
				t.Parallel()
				truncateAlone(t, kind, rand.New(rand.NewPCG(n, 2)))
			})
		}
	})
	amount.Report(t, "%d files", amount.Amount)
}

func truncateAlone(t *testing.T, kind fileKind, rng *rand.Rand) {
	const records = 2500
	s := rig.Start(t, 1)
	b := s.Brokers[0]
	s.Sluice("topic create " + lasting + " -c segment.bytes=1048576")

	writer := s.Connect(kgo.DefaultProduceTopic(lasting), kgo.ProducerBatchCompression(kgo.NoCompression()), kgo.ProducerBatchMaxBytes(20_000))
	var all []*kgo.Record
	for n := range records {
		all = append(all, kgo.StringRecord(fmt.Sprintf("%01000d", n)))
	}
	s.Must(writer.ProduceSync(t.Context(), all...).FirstErr())
	writer.Close()

	// Only a recovery point shows that a file lacks its end, and it follows the acknowledgement by about a second.
	time.Sleep(3 * time.Second)
	c, err := truncateFile(b, kind, rng)
	s.Must(err)
	t.Log(c)

	var lost []offsetRange
	served, refusal := serveOrRefuse(s)
	if refusal != "" {
		t.Log("refused: ", refusal)
		b.Kill()
		if kind.name == "identity" {
			restoreNamedFile(s, c, refusal)
		} else {
			lost = recoverAlone(s)
		}
		served, refusal = serveOrRefuse(s)
	}

	if refusal != "" {
		t.Fatal("the broker still refuses: ", refusal)
	}
	values := map[int64][]byte{}
	for _, r := range served {
		values[r.Offset] = r.Value
	}
	for _, r := range all {
		value, isServed := values[r.Offset]
		listed := slices.ContainsFunc(lost, func(l offsetRange) bool { return l.Start <= r.Offset && r.Offset < l.End })
		if (isServed || !listed) && !slices.Equal(value, r.Value) {
			t.Fatalf("offset %d has the value %q, and the listed losses are %v", r.Offset, value, lost)
		}
	}
}

// serveOrRefuse starts a single broker. It returns the records of the lasting topic, or the reason that the broker gives for
// serving none.
func serveOrRefuse(s *rig.Site) (records []*kgo.Record, refusal string) {
	b := s.Brokers[0]
	if err := b.TryRestart(); err != nil {
		return nil, lastLine(b)
	}

	client := s.Connect()
	defer client.Close()
	s.Eventually(func() error {
		for _, f := range s.Health() {
			if slices.Contains(f.Partitions, lasting+"/0") {
				refusal = f.Text + ": " + f.Remedy
				return nil
			}
		}

		ctx, cancel := context.WithTimeout(s.T.Context(), 5*time.Second)
		defer cancel()
		topics, topicsErr := kadm.NewClient(client).ListTopics(ctx, lasting)
		starts, startsErr := kadm.NewClient(client).ListStartOffsets(ctx, lasting)
		ends, err := kadm.NewClient(client).ListEndOffsets(ctx, lasting)
		if err = errors.Join(err, topicsErr, startsErr, topics.Error(), starts.Error(), ends.Error()); err == nil {
			records, err = readReplica(ctx, client.Broker(1), topics[lasting].ID, starts[lasting][0].Offset, ends[lasting][0])
		}
		return err
	})
	return records, refusal
}

// restoreNamedFile puts a truncated file back, as from a backup. The refusal must name it.
func restoreNamedFile(s *rig.Site, c truncation, refusal string) {
	if !strings.Contains(refusal, c.name) {
		s.T.Errorf("the refusal does not name %s: %s", c.name, refusal)
	}
	s.Must(os.WriteFile(filepath.Join(s.Brokers[0].DataDir(), c.name), c.original, 0o600))
}

type offsetRange struct {
	Start int64 `json:"start_offset"`
	End   int64 `json:"end_offset"`
}

// recoverAlone runs `sluice recover`, and returns the offsets of the lasting topic that it lists as lost.
func recoverAlone(s *rig.Site) []offsetRange {
	result := s.Exec("", "recover", s.Brokers[0].DataDir(), "--adopt", "*", "--yes", "-o", "json")
	s.Must(result.Err())
	s.T.Log(result.Stdout, result.Stderr)

	var steps []struct {
		Partition string
		Lost      []offsetRange
	}
	s.Must(json.Unmarshal([]byte(result.Stdout), &steps))
	for _, step := range steps {
		if step.Partition == lasting+"-0" {
			return step.Lost
		}
	}
	return nil
}
