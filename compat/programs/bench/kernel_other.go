//go:build !linux

package main

import (
	"errors"
	"os"
	"os/exec"
)

const (
	mountNamespace = iota
	networkNamespace
)

var errNeedsLinux = errors.New("this benchmark needs Linux")

func unshare(c *exec.Cmd, _ uintptr) { c.Err = errNeedsLinux }

func enterNewNetwork() error { return errNeedsLinux }

func enterNetwork(*os.File) error { return errNeedsLinux }

func openTUN() (*os.File, error) { return nil, errNeedsLinux }
