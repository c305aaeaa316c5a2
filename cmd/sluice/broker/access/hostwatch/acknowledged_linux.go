package hostwatch

import (
	"net"
	"syscall"
	"time"

	"golang.org/x/sys/unix"
)

// acknowledged reports whether the kernel has received an acknowledgement or data on a connection within a period.
func acknowledged(c net.Conn, within time.Duration) bool {
	socket, ok := c.(syscall.Conn)
	if !ok {
		return false
	}
	raw, err := socket.SyscallConn()
	if err != nil {
		return false
	}

	var info *unix.TCPInfo
	closed := raw.Control(func(fd uintptr) { info, err = unix.GetsockoptTCPInfo(int(fd), unix.IPPROTO_TCP, unix.TCP_INFO) })
	if closed != nil || err != nil {
		return false
	}
	return int64(min(info.Last_ack_recv, info.Last_data_recv)) < within.Milliseconds()
}
