//go:build !linux

package isolate

import "syscall"

func endWithParent() *syscall.SysProcAttr { return nil }
