package operations

import (
	"net/http"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/sluicelog/sluice/compat/rigs/bubble"
	"github.com/sluicelog/sluice/compat/rigs/cluster"
	"github.com/sluicelog/sluice/compat/rigs/site"
)

func TestJSONResponsesEscapeControls(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		const controls, escaped = "\u009b\u202e", `\u009b\u202e`
		web := cluster.FreeAddress(t)
		s := site.StartWithRegistry(t, 1, "sluice.http.listeners="+web, "offsets.topic.num.partitions=1")
		s.Sluice("topic create small -p 1")
		s.Sluice("topic create large -p 1")
		s.Must(s.Connect().ProduceSync(t.Context(), &kgo.Record{Topic: "small", Key: []byte("k"), Value: []byte(controls)},
			&kgo.Record{Topic: "large", Key: []byte("k"), Value: []byte(strings.Repeat(controls, 20000))}).FirstErr())
		s.Must(s.Connect(kgo.ConsumerGroup("g"), kgo.ConsumeTopics("small"), kgo.ClientID(controls)).PollFetches(t.Context()).Err())
		registry := strings.TrimPrefix(s.RegistryURLs()[0], "http://")
		_, _, err := site.Request(http.MethodPost, registry+"/subjects/s/versions",
			`{"schema": "{\"type\": \"enum\", \"name\": \"e\", \"symbols\": [\"a\"], \"doc\": \"`+controls+`\"}"}`)
		s.Must(err)
		for _, url := range []string{
			web + "/api/v1/groups/g", web + "/api/v1/topics/small/keys/k?mode=all", web + "/api/v1/topics/large/keys/k?mode=all",
			web + "/api/v1/topics/large/keys/k?mode=all&format=ndjson", registry + "/subjects/s/versions/1", registry + "/schemas",
		} {
			if body, err := site.Get(url, ""); err != nil || strings.ContainsAny(body, controls) || !strings.Contains(body, escaped) {
				t.Errorf("%s: %v: %+.300q", url, err, body)
			}
		}
	})
}

func TestProduceShowsWhichLimitItHasReached(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		s := site.Start(t, 1, "sluice.partition.max.producers=1")
		s.Sluice("topic create t -p 1")
		s.Sluice("produce t", "first")
		if r := s.Try("produce t", "second"); r.Status == 0 || !strings.Contains(r.Stderr, "the partition tracks 1 producers") {
			t.Errorf("%+v", r)
		}
	})
}
