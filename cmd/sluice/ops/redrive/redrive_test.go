package redrive

import (
	"errors"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"
)

func TestOriginOf(t *testing.T) {
	for values, want := range map[[3]string]string{
		{"jobs", "2", "17"}: "jobs/2@17", {"", "2", "17"}: "", {"jobs", "-1", "17"}: "", {"jobs", "2147483648", "17"}: "",
		{"jobs", "2", ""}: "", {"jobs", "2", "9223372036854775808"}: "",
	} {
		letter := &kgo.Record{Headers: []kgo.RecordHeader{{Key: headerPrefix + "topic", Value: []byte("earlier")}, {Key: "trace"}}}
		for i, name := range []string{"topic", "partition", "offset"} {
			letter.Headers = append(letter.Headers, kgo.RecordHeader{Key: headerPrefix + name, Value: []byte(values[i])})
		}
		got, err := originOf(letter)
		if errors.Is(err, ErrUnrecoverable) != (want == "") || err == nil && got.String() != want {
			t.Errorf("%q: got %v, %v", values, got, err)
		}
		if content := contentOf(letter); len(content.Headers) != 1 || content.Key != nil || content.Value != nil {
			t.Errorf("content %+v, want only the trace header", content)
		}
	}
}

func TestBatchKeepsTheLowestTopicLimit(t *testing.T) {
	record := &kgo.Record{Value: make([]byte, 1000)}
	if !new(batch).add(record, 10) {
		t.Error("the first record must fit, because it may compress")
	}
	var b batch
	b.add(record, 3500)
	for range 10 {
		b.add(record, 1<<20)
	}
	if len(b.records) != 3 {
		t.Errorf("%d records of 1000 bytes in a batch of 3500", len(b.records))
	}
}
