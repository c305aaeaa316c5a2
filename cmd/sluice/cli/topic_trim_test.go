package cli

import (
	"testing"
)

func TestTopicTrim(t *testing.T) { start(t).script("topic_trim") }
