package cli

import (
	"testing"
)

func TestTopicTrim(t *testing.T) {
	isolated(t, func(t *testing.T) { start(t).script("topic_trim") })
}
