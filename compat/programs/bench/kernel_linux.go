package main

import (
	"errors"
	"os"
	"os/exec"

	"golang.org/x/sys/unix"
)

const (
	mountNamespace   = unix.CLONE_NEWNS
	networkNamespace = unix.CLONE_NEWNET
)

// unshare makes a command start in a new namespace. Its SysProcAttr must be set.
func unshare(c *exec.Cmd, kind uintptr) { c.SysProcAttr.Unshareflags = kind }

// enterNewNetwork moves this thread to a new network namespace.
func enterNewNetwork() error { return unix.Unshare(networkNamespace) }

// enterNetwork moves this thread to an existing network namespace.
func enterNetwork(namespace *os.File) error { return unix.Setns(int(namespace.Fd()), networkNamespace) }

func openTUN() (*os.File, error) {
	request, err := unix.NewIfreq(linkDevice)
	if err != nil {
		return nil, err
	}
	request.SetUint16(unix.IFF_TUN | unix.IFF_NO_PI | unix.IFF_VNET_HDR)

	// Closing interrupts a read only if the descriptor does not block.
	fd, err := unix.Open("/dev/net/tun", unix.O_RDWR|unix.O_NONBLOCK|unix.O_CLOEXEC, 0)
	if err != nil {
		return nil, err
	}
	err = unix.IoctlIfreq(fd, unix.TUNSETIFF, request)
	if err == nil {
		err = unix.IoctlSetInt(fd, unix.TUNSETOFFLOAD, unix.TUN_F_CSUM|unix.TUN_F_TSO4)
	}
	if err != nil {
		return nil, errors.Join(err, unix.Close(fd))
	}
	return os.NewFile(uintptr(fd), linkDevice), nil
}
