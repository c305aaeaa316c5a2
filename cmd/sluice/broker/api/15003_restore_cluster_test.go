package api

import (
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/sluicelog/sluice/kafkaproto/restore"
)

// TestRestoreClusterWithoutObjectStorage has the cases that need no bucket. The others are in compat/suites/tiering.
func TestRestoreClusterWithoutObjectStorage(t *testing.T) {
	c := newRig(t, rigOptions{}).dial()
	for action, want := range map[restore.Action]*kerr.Error{
		restore.Plan: kerr.PolicyViolation, restore.Start: kerr.PolicyViolation, restore.Describe: kerr.PolicyViolation, "other": kerr.InvalidRequest,
	} {
		wantCode(t, string(action), ask[*restore.Response](c, &restore.Request{Action: action}, 0).ErrorCode, want)
	}
}
