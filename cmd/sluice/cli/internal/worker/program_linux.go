package worker

import "syscall"

// processAttributes ends the program with a killed worker, whose jobs go to other workers.
func processAttributes() *syscall.SysProcAttr {
	return &syscall.SysProcAttr{Setpgid: true, Pdeathsig: syscall.SIGKILL}
}
