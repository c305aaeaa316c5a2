//go:build kafka && linux

package docs

import (
	"bytes"
	"encoding/binary"
	"os"
	"os/exec"
	"sync"
	"syscall"
	"testing"

	"golang.org/x/sys/unix"
)

// inOwnNetwork reports whether the test has a network namespace of its own. If not, it has run the test again in one.
func inOwnNetwork(t *testing.T) bool {
	const variable = "SLUICE_OWN_NETWORK"
	if os.Getenv(variable) != "" {
		return true
	}

	cmd := exec.CommandContext(t.Context(), "unshare", "--map-root-user", "--net", "sh", "-ec", `ip link set lo up; exec "$@"`, "sh",
		os.Args[0], "-test.v", "-test.run=^"+t.Name()+"$")
	cmd.Env = append(os.Environ(), variable+"=1")
	cmd.Stdout = os.Stderr
	cmd.Stderr = os.Stderr
	cmd.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
	if err := cmd.Run(); err != nil {
		t.Fatal(err)
	}
	return false
}

// traffic counts the TCP packets from and to a port, and those of them that contain the wanted text.
type traffic struct{ packets, withText int }

// capture returns the traffic of the network namespace during an action, by port.
func capture(t *testing.T, text string, action func()) map[uint16]traffic {
	anyProtocol := binary.NativeEndian.Uint16(binary.BigEndian.AppendUint16(nil, unix.ETH_P_ALL))
	fd, err := unix.Socket(unix.AF_PACKET, unix.SOCK_DGRAM|unix.SOCK_NONBLOCK|unix.SOCK_CLOEXEC, int(anyProtocol))
	if err != nil {
		t.Fatal(err)
	}
	socket := os.NewFile(uintptr(fd), "capture")

	ports := map[uint16]traffic{}
	var reader sync.WaitGroup
	defer reader.Wait()
	defer func() { _ = socket.Close() }()
	reader.Go(func() {
		buffer := make([]byte, 1<<17)
		for {
			n, err := socket.Read(buffer)
			if err != nil {
				return
			}
			for _, port := range tcpPorts(buffer[:n]) {
				seen := ports[port]
				seen.packets++
				if bytes.Contains(buffer[:n], []byte(text)) {
					seen.withText++
				}
				ports[port] = seen
			}
		}
	})

	action()
	return ports
}

// tcpPorts returns the source and destination port of an IP packet, or nothing if it is not TCP.
func tcpPorts(packet []byte) []uint16 {
	header, protocol := int(packet[0]&0xf)*4, packet[9]
	if packet[0]>>4 == 6 {
		header, protocol = 40, packet[6]
	}
	if protocol != unix.IPPROTO_TCP {
		return nil
	}
	return []uint16{binary.BigEndian.Uint16(packet[header:]), binary.BigEndian.Uint16(packet[header+2:])}
}
