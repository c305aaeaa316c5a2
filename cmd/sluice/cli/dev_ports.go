package cli

import (
	"net"
	"slices"

	"github.com/sluicelog/sluice/controller/config"
)

// freeDemoPorts replaces each default address that is in use with a free port. Addresses that the user gave stay.
func freeDemoPorts(layers []config.Layer) {
	for _, usual := range []struct{ key, address, free string }{
		{"listeners", ":" + defaultPort, "PLAINTEXT://:0"},
		{"sluice.http.listeners", "127.0.0.1:8080", "127.0.0.1:0"},
	} {
		given := slices.ContainsFunc(layers, func(l config.Layer) bool {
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
