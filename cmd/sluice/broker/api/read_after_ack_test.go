package api

import (
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	records "github.com/sluicelog/sluice/kafkaproto/ask"
	"github.com/sluicelog/sluice/kafkaproto/batch"
)

// With one replica, every request sees a record that was acknowledged with acks=1, however slow the disk is.
func TestRequestsSeeAcknowledgedRecord(t *testing.T) {
	const syncTime = time.Second
	for durability, wantWait := range map[string]time.Duration{"strict": syncTime, "relaxed": 0} {
		t.Run(durability, func(t *testing.T) {
			pollRig(t, map[string]string{"sluice.durability": durability}, func(t *testing.T, r *rig) {
				topic, producer, c := r.create("t", 1), r.dial(), r.dial()
				create := createRequest("v", -1, -1, "view.source", "t", "view.filter", "key = 'k'")
				wantCode(t, "create view", ask[*kmsg.CreateTopicsResponse](c, create, 7).Topics[0].ErrorCode, nil)
				builder := batch.NewBuilder(batch.BuilderOptions{})
				builder.Add(batch.Record{Timestamp: 1000, Key: []byte("k"), Value: []byte("v")})
				b, err := builder.Build()
				if err != nil {
					t.Fatal(err)
				}

				r.hold()
				var disk sync.WaitGroup
				defer disk.Wait()
				disk.Go(func() {
					time.Sleep(syncTime)
					r.letGo()
				})
				began := time.Now()
				wantCode(t, "produce", producer.produceOne(topic, 1, b, 9).ErrorCode, nil)
				if waited := time.Since(began); waited != wantWait {
					t.Errorf("acknowledged after %v, want %v", waited, wantWait)
				}

				for _, read := range []*Topic{topic, r.topic("v")} {
					for timestamp, want := range map[int64]int64{-1: 1, -3: 0, 1000: 0} {
						if got := c.listOne(7, listRequest(read, 0, timestamp)).Offset; got != want {
							t.Errorf("ListOffsets(%s, %d) = %d, want %d", read.Name, timestamp, got, want)
						}
					}
					if got := offsetsIn(t, c.fetchOne(12, asking{topic: read}).RecordBatches); len(got) != 1 {
						t.Errorf("Fetch(%s) returned offsets %v", read.Name, got)
					}
				}
				if got := values(c.find(records.Query{Topic: "t", Value: []byte("k")}).Answer); got != "v" {
					t.Errorf("FindRecords returned %q", got)
				}
				del := kmsg.NewPtrDeleteRecordsRequest()
				del.Topics = []kmsg.DeleteRecordsRequestTopic{{Topic: "t", Partitions: []kmsg.DeleteRecordsRequestTopicPartition{{Offset: -1}}}}
				if got := ask[*kmsg.DeleteRecordsResponse](c, del, 2).Topics[0].Partitions[0].LowWatermark; got != 1 {
					t.Errorf("DeleteRecords(-1) moved the log start to %d, want 1", got)
				}
			})
		})
	}
}
