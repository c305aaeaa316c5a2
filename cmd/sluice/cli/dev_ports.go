package cli

import (
	"cmp"
	"net"
	"slices"
	"strconv"

	"github.com/sluicelog/sluice/controller/config"
)

const devLoopback = "127.0.0.1"

// devHost returns the host of dev's default listeners, or "" for all interfaces. Clients reach a container, or a broker
// that advertises another host, from outside.
func devHost(chosen string, pid int, given []config.Layer) string {
	if net.ParseIP(chosen).IsUnspecified() {
		return ""
	} else if chosen != "" || pid == 1 {
		return chosen
	}
	if host := givenValue(given, "host.name"); host != "" {
		return host
	}

	advertised := givenValue(given, "advertised.listeners")
	if host := givenValue(given, "advertised.host.name"); advertised == "" && host+givenValue(given, "advertised.port") != "" {
		advertised = net.JoinHostPort(host, defaultPort)
	}
	return new(config.Static).With("sluice dev", map[string]string{"advertised.listeners": advertised}).DefaultHost()
}

// impliesListeners reports whether the settings have a key from which a start derives the listeners.
func impliesListeners(given []config.Layer) bool {
	keys := []string{"advertised.listeners", "advertised.host.name", "advertised.port", "host.name", "port"}
	return slices.ContainsFunc(keys, func(key string) bool { return givenValue(given, key) != "" })
}

// givenValue returns the value of a key in the last layer that has it, also in Bitnami's form.
func givenValue(given []config.Layer, key string) (value string) {
	for _, layer := range given {
		value = cmp.Or(layer.Values["cfg."+key], layer.Values[key], value)
	}
	return value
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
