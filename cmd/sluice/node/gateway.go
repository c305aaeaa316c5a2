package node

import (
	"encoding/hex"
	"net"
	"os"
	"slices"
	"strings"

	"github.com/sluicelog/sluice/cmd/sluice/broker/host/mounts"
)

// sharedSpace is the range of RFC 6598, which pod networks and VPNs use like a private one.
var sharedSpace = net.IPNet{IP: net.IP{100, 64, 0, 0}, Mask: net.CIDRMask(10, 32)}

// surroundings is what a broker knows of the network between it and its clients.
type surroundings struct {
	gateway     net.IP // nil if there is no default route
	inContainer bool
}

func readSurroundings() surroundings {
	s := surroundings{gateway: defaultGateway()}
	if s.gateway != nil {
		s.inContainer = mounts.Read().InContainer(mounts.HasEngineMarker())
	}
	return s
}

// isContainerHost reports whether a client has the address that those of a container's published port have.
func (s surroundings) isContainerHost(client net.IP) bool {
	return s.inContainer && s.gateway.Equal(client)
}

// hostFor returns the host to advertise to a client that has connected to a local address. bound is the host in listeners.
//
// Kafka advertises the listener's host. The local address is the same place and needs no name server, so it replaces the
// name unless the client may have come through address translation.
func (s surroundings) hostFor(bound string, client, local net.IP) string {
	ip := net.ParseIP(bound)
	namesAddress := ip != nil && !ip.IsUnspecified()
	namesHost := ip == nil && bound != ""
	fromInternet := local.IsPrivate() && client.IsGlobalUnicast() && !client.IsPrivate() && !sharedSpace.Contains(client)

	switch {
	case local.IsLoopback() || namesAddress: // "localhost" may resolve to ::1 where the listener has only IPv4.
		return local.String()
	case s.isContainerHost(client):
		return "localhost"
	case namesHost && (s.gateway.Equal(client) || fromInternet):
		return bound
	}
	return local.String()
}

// defaultGateway reads the IPv4 default route: inside a container, clients of a published port
// come from there. nil where there is none to be read.
func defaultGateway() net.IP {
	raw, err := os.ReadFile("/proc/net/route")
	if err != nil {
		return nil
	}
	return parseGateway(string(raw))
}

// parseGateway finds the default route in the table of /proc/net/route: destination 0, gateway as
// eight hexadecimal digits in little-endian order.
func parseGateway(table string) net.IP {
	for _, line := range strings.Split(table, "\n") {
		f := strings.Fields(line)
		if len(f) < 3 || f[1] != "00000000" || f[2] == "00000000" {
			continue
		}
		ip, err := hex.DecodeString(f[2])
		if err != nil || len(ip) != 4 {
			continue
		}
		slices.Reverse(ip)
		return net.IP(ip)
	}
	return nil
}
