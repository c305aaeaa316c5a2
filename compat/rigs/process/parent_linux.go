package process

import "syscall"

// EndWithParent returns the attributes of a child that must not outlive this process, even if this process is killed.
func EndWithParent() *syscall.SysProcAttr { return &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL} }
