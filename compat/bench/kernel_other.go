//go:build !linux

package main

import (
	"errors"
	"os"
	"os/exec"
	"time"
)

const (
	mountNamespace = iota
	networkNamespace
)

var errNeedsLinux = errors.New("this benchmark needs Linux")

func unshare(c *exec.Cmd, _ uintptr) { c.Err = errNeedsLinux }

func enterNewNetwork() error { return errNeedsLinux }

func enterNetwork(*os.File) error { return errNeedsLinux }

func populate([]byte) {}

func sleepUntil(due time.Time) { time.Sleep(time.Until(due)) }

func openTUN() (*os.File, error) { return nil, errNeedsLinux }
