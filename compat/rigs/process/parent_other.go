//go:build !linux

package process

import "syscall"

// EndWithParent returns no attributes, because only Linux can end a child when its parent is killed.
func EndWithParent() *syscall.SysProcAttr { return &syscall.SysProcAttr{} }
