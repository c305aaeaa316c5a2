package api

import (
	"math/rand/v2"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"
)

func TestMayRepeatMissesNoRepeat(t *testing.T) {
	rng := rand.New(rand.NewPCG(1, 0))
	numbers := []int32{-1 << 31, -1, 0, 1, 2, 3, 63, 64, 4095, 4096, 1<<31 - 1}
	cleared := 0
	for range 5000 {
		req := &kmsg.FetchRequest{Topics: make([]kmsg.FetchRequestTopic, 1+rng.IntN(3))}
		seen := make(map[fetchKey]bool)
		for i := range req.Topics {
			topic := &req.Topics[i]
			topic.TopicID[0] = byte(rng.IntN(8))
			for range rng.IntN(5) {
				n := numbers[rng.IntN(len(numbers))]
				topic.Partitions = append(topic.Partitions, kmsg.FetchRequestTopicPartition{Partition: n})
				seen[fetchKey{id: topic.TopicID, partition: n}] = true
			}
		}

		if got := len(partsOf(req)); got != len(seen) {
			t.Fatalf("%+v has %d partitions, want %d", req.Topics, got, len(seen))
		}
		if !fetchMayRepeat(req) {
			cleared++
		}
	}

	if cleared < 1000 {
		t.Errorf("only %d requests needed no map", cleared)
	}
}
