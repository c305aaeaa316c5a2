//go:build !linux

package volume

import (
	"errors"
	"os"
	"os/exec"
	"time"
)

var errNeedsLinux = errors.New("a volume needs Linux")

func setApart(c *exec.Cmd) { c.Err = errNeedsLinux }

func detach(string) error { return errNeedsLinux }

func startWriteback(*os.File) error { return errNeedsLinux }

func populate([]byte) {}

// SleepUntil waits until a time.
func SleepUntil(due time.Time) { time.Sleep(time.Until(due)) }
