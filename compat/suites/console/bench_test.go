package console

import (
	"cmp"
	"fmt"
	"slices"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/sluicelog/sluice/compat/rigs/site"
	"github.com/sluicelog/sluice/compat/sluicetest"
)

// BenchmarkPages measures complete HTTP responses of a broker with 5,000 topics.
func BenchmarkPages(b *testing.B) {
	c := sluicetest.New(b)
	client, names := c.Client(), make([]string, 5000)
	for i := range names {
		names[i] = fmt.Sprint("topic-", i)
	}
	for some := range slices.Chunk(names, 250) {
		created, err := kadm.NewClient(client).CreateTopics(b.Context(), 1, 1, nil, some...)
		site.Must(b, cmp.Or(err, created.Error()))
	}
	for i := range 10_000 {
		client.Produce(b.Context(), &kgo.Record{Topic: "topic-0", Key: fmt.Append(nil, i%1000), Value: fmt.Appendf(nil, `{"n":%d}`, i)}, nil)
	}
	site.Must(b, client.Flush(b.Context()))
	newVisitor(b, c.URL(1)).post("/groups/seek?name=g", "to=start", "topic=topic-0").submit().want(200)
	for _, page := range []struct{ name, path string }{
		{"overview", "/"}, {"topics", "/topics?page=50"}, {"search", "/topics?q=499"}, {"records", "/topics/topic-0"},
		{"lookup", "/topics/topic-0/lookup?key=7"}, {"delete-preview", "/topics/topic-0/delete"}, {"groups", "/groups"},
		{"group", "/groups/detail?name=g"}, {"brokers", "/brokers"},
	} {
		b.Run(page.name, func(b *testing.B) {
			s := newVisitor(b, c.URL(1))
			for b.Loop() {
				s.get(page.path).want(200)
			}
		})
	}
}
