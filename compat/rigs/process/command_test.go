package process

import (
	"errors"
	"io"
	"os"
	"syscall"
	"testing"
)

func TestDoneIsClosedOnceASignalFindsNoProcess(t *testing.T) {
	// The shell exits at once, and Wait lasts until its child has closed the output.
	cmd := Command(t.Context(), []string{"sh"}, "-c", "sleep 0.2 &")
	cmd.Stdout = io.Discard
	err := cmd.Start()
	for err == nil {
		err = cmd.Signal(syscall.SIGCONT)
	}
	if !errors.Is(err, os.ErrProcessDone) {
		t.Fatal(err)
	}

	select {
	case <-cmd.Done():
	default:
		t.Error("the signal found no process, but the command still counts as running")
	}
}
