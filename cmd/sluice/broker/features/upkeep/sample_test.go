package upkeep

import (
	"strings"
	"testing"

	"github.com/sluicelog/sluice/kafkaproto/capacity"
)

func TestWarningNamesTheLargestUser(t *testing.T) {
	charged := []capacity.Use{
		{Limit: capacity.UserTopics, User: "User:alice", Used: 30},
		{Limit: capacity.UserTopics, User: "User:bob", Used: 20},
		{Limit: capacity.UserSchemas, User: "User:bob", Used: 20},
		{Limit: capacity.UserTokens, User: "User:carol", Used: 100},
	}

	for want, use := range map[string]capacity.Use{
		`the largest user is "User:bob"`: withLargestUser(capacity.Use{Limit: capacity.MetadataSnapshot, Used: 80, Max: 100}, charged, nil),
		`prefix of their names is "ci"`:  {Limit: capacity.ScramUsers, Used: 80, Max: 100, Prefix: "ci"},
	} {
		if got := newSample(1).warning(use).Text; !strings.HasSuffix(got, want) {
			t.Errorf("%q does not end with %q", got, want)
		}
	}
}
