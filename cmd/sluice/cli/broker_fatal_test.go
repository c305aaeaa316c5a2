package cli

import (
	"errors"
	"testing"

	"github.com/sluicelog/sluice/cmd/sluice/node"
)

func TestOnlyAReplacedBrokerPreventsItsRestart(t *testing.T) {
	for cause, want := range map[error]bool{node.ErrReplaced: true, errors.New("sync failed"): false} {
		exit, ok := errors.AsType[*exitError](errors.Join(fatalError("/data", cause), &exitError{exitFailed, errors.New("stop")}))
		if got := ok && exit.code == exitUsage; got != want {
			t.Errorf("%v: got %+v", cause, exit)
		}
	}
}
