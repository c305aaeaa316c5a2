package server

import (
	"fmt"
	"net"
	"os"
	"slices"
	"sync"
	"syscall"
	"time"

	"golang.org/x/sys/unix"
)

// largestReceiveBuffer returns the limit of the kernel's tuning, or its largest default if that is unknown.
func largestReceiveBuffer() int64 {
	text, _ := os.ReadFile("/proc/sys/net/ipv4/tcp_rmem") // If it is unreadable, the scan fails.

	var least, initial, largest int64
	if _, err := fmt.Sscan(string(text), &least, &initial, &largest); err != nil {
		return 32 << 20
	}
	return largest
}

// resizesSafely reports whether a kernel release is 6.6.7 or later. From 5.15 until then, TCP_WINDOW_CLAMP on a full socket
// closes its window permanently (fixed by Linux commit 58d3aade20cd). Before 6.2, TCP_INFO does not show the offered window.
func resizesSafely(release string) bool {
	var major, minor, patch int
	_, _ = fmt.Sscanf(release, "%d.%d.%d", &major, &minor, &patch) // A missing number counts as 0.
	return slices.Compare([]int{major, minor, patch}, []int{6, 6, 7}) >= 0
}

var kernelResizesSafely = sync.OnceValue(func() bool {
	var u unix.Utsname
	return unix.Uname(&u) == nil && resizesSafely(unix.ByteSliceToString(u.Release[:]))
})

// linuxSocket ignores errors: a socket that has been closed meanwhile holds no memory.
type linuxSocket struct{ raw syscall.RawConn }

func newTunedSocket(t *net.TCPConn) tunedSocket {
	raw, err := t.SyscallConn()
	if err != nil || !kernelResizesSafely() {
		return nil
	}
	return linuxSocket{raw}
}

func (s linuxSocket) get(option int) (value int, err error) {
	err = net.ErrClosed
	_ = s.raw.Control(func(fd uintptr) { value, err = unix.GetsockoptInt(int(fd), unix.SOL_SOCKET, option) })
	return value, err
}

func (s linuxSocket) set(option, value int) {
	_ = s.raw.Control(func(fd uintptr) { _ = unix.SetsockoptInt(int(fd), unix.SOL_SOCKET, option, value) })
}

func (s linuxSocket) size() int64 {
	size, _ := s.get(unix.SO_RCVBUF)
	return int64(size)
}

func (s linuxSocket) unread() int64 {
	var bytes int
	_ = s.raw.Control(func(fd uintptr) { bytes, _ = unix.IoctlGetInt(int(fd), unix.SIOCINQ) })
	return int64(bytes)
}

func (s linuxSocket) info() (info unix.TCPInfo) {
	_ = s.raw.Control(func(fd uintptr) {
		if got, err := unix.GetsockoptTCPInfo(int(fd), unix.IPPROTO_TCP, unix.TCP_INFO); err == nil {
			info = *got
		}
	})
	return info
}

func (s linuxSocket) roundTrip() time.Duration {
	info := s.info()
	return time.Duration(min(info.Min_rtt, info.Rtt)) * time.Microsecond // Min_rtt is all ones without a sample.
}

func (s linuxSocket) clampWindow(bytes int64) {
	_ = s.raw.Control(func(fd uintptr) { _ = unix.SetsockoptInt(int(fd), unix.IPPROTO_TCP, unix.TCP_WINDOW_CLAMP, int(bytes)) })
}

// resize does nothing in a sandbox that cannot unlock a buffer.
func (s linuxSocket) resize(size int64) bool {
	locks, err := s.get(unix.SO_BUF_LOCK)
	if err != nil {
		return true
	}
	defer s.set(unix.SO_BUF_LOCK, locks|unix.SOCK_RCVBUF_LOCK)

	if s.size() > size {
		// A smaller buffer would drop packets that the window has invited, and their sender would back off for seconds.
		// So the window must first close or narrow. Up to half of a buffer is overhead.
		if window := int64(s.info().Rcv_wnd); window > 0 && window+s.unread() > size/2 {
			s.clampWindow(size * 2 / 5)
			return false
		}
		s.set(unix.SO_RCVBUF, int(size/2)) // The kernel doubles it.
	}

	// net.core.rmem_max often caps SO_RCVBUF at 208 KiB, but the kernel enlarges an unlocked buffer to fit SO_RCVLOWAT.
	// It adds an overhead that depends on the network device, so the mark rises in steps.
	s.set(unix.SO_BUF_LOCK, locks&^unix.SOCK_RCVBUF_LOCK)
	step := size / 8
	for mark := step; mark <= size && s.size() < size-step; mark += step {
		s.set(unix.SO_RCVLOWAT, int(mark))
	}
	s.set(unix.SO_RCVLOWAT, 1) // This wakes a reader that the higher mark has left waiting.
	s.clampWindow(size)
	return true
}

func (s linuxSocket) resumeTuning() {
	if locks, err := s.get(unix.SO_BUF_LOCK); err == nil {
		s.set(unix.SO_BUF_LOCK, locks&^unix.SOCK_RCVBUF_LOCK)
	}
}
