package cli

import (
	"testing"
)

func TestTopicRegex(t *testing.T) {
	isolated(t, func(t *testing.T) { start(t).script("topic_regex") })
}

func TestConsumeRegexFindsNewTopics(t *testing.T) {
	isolated(t, func(t *testing.T) {
		f := start(t, "group.share.min.heartbeat.interval.ms=100", "group.share.heartbeat.interval.ms=100")
		f.ok("first\n", "produce", "log-a")
		f.ok("", "config", "set", "group", "queue", "share.auto.offset.reset=earliest")
		var consumers []*running
		for _, flags := range []string{"", "-g group", "--share -g queue"} {
			r := f.background(nil, words("consume --regex log-. -n 2 "+flags)...)
			r.await("the first topic", func(out, _ string) bool { return out == "first\n" })
			consumers = append(consumers, r)
		}
		f.ok("other\n", "produce", "log-other")
		f.ok("second\n", "produce", "log-b")
		for _, r := range consumers {
			r.await("the new topic", func(out, _ string) bool { return out == "first\nsecond\n" })
			if code := r.wait(); code != 0 {
				t.Errorf("exit %d", code)
			}
		}
	})
}
