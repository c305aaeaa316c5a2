package api

import (
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
)

func TestFetchCountedOncePerTopic(t *testing.T) {
	a, b := &Topic{Stats: &TopicStats{}}, &Topic{Stats: &TopicStats{}}
	var s Stats
	s.fetched([]fetchResult{{topic: a}, {topic: a}})
	s.fetched([]fetchResult{
		{topic: a}, {code: kerr.UnknownTopicOrPartition.Code}, {topic: b, code: kerr.OffsetOutOfRange.Code}, {topic: b},
	})
	got := [...]int64{
		a.Stats.FetchRequests.Load(), b.Stats.FetchRequests.Load(),
		a.Stats.FailedFetches.Load(), b.Stats.FailedFetches.Load(), s.All.FailedFetches.Load(),
	}
	if want := [...]int64{2, 1, 0, 1, 2}; got != want {
		t.Errorf("fetches of two topics, their failures and all failures: %v, want %v", got, want)
	}
}
