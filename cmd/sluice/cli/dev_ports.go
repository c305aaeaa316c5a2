package cli

import (
	"net"
	"slices"
	"strconv"

	"github.com/sluicelog/sluice/controller/config"
)

const devLoopback = "127.0.0.1"

// devHost returns the host of dev's default listeners, or "" for all interfaces. Clients reach a container, or a broker
// that advertises an address, from outside.
func devHost(chosen string, pid int, given []config.Layer) string {
	if net.ParseIP(chosen).IsUnspecified() {
		return ""
	} else if chosen != "" || pid == 1 {
		return chosen
	}
	for _, layer := range given {
		for _, key := range []string{"advertised.listeners", "advertised.host.name", "advertised.port", "host.name", "port"} {
			if layer.Values[key]+layer.Values["cfg."+key] != "" {
				return ""
			}
		}
	}
	return devLoopback
}

func (o *devFlags) listener(port uint16) string {
	return "PLAINTEXT://" + net.JoinHostPort(o.host, strconv.Itoa(int(port)))
}

// freeDemoPorts replaces each default address that is in use with a free port. Addresses that the user gave stay.
func (o *devFlags) freeDemoPorts(layers []config.Layer) {
	for _, usual := range []struct{ key, address, free string }{
		{"listeners", net.JoinHostPort(o.host, defaultPort), o.listener(0)},
		{"sluice.http.listeners", "127.0.0.1:8080", "127.0.0.1:0"},
	} {
		given := slices.ContainsFunc(layers[1:], func(l config.Layer) bool {
			_, set := l.Values[usual.key]
			return set
		})
		if !given && inUse(usual.address) {
			layers[0].Values[usual.key] = usual.free
		}
	}
}

func inUse(address string) bool {
	l, err := net.Listen("tcp", address)
	return err != nil || l.Close() != nil
}
