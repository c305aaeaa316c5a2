package startup

import (
	"cmp"
	"net"
	"slices"
	"strings"

	"github.com/sluicelog/sluice/controller/config"
)

const defaultPort = "9092"

// endpoint is an entry of listeners or advertised.listeners that is not validated yet.
type endpoint struct{ name, host, port string }

// endpoints splits a list of listeners. It returns nil for a malformed list, which config.NewStatic reports.
func endpoints(list string) []endpoint {
	var all []endpoint
	for item := range strings.SplitSeq(list, ",") {
		name, addr, _ := strings.Cut(strings.TrimSpace(item), "://")
		host, port, err := net.SplitHostPort(addr)
		if err != nil {
			return nil
		}
		all = append(all, endpoint{strings.ToUpper(name), host, port})
	}
	return all
}

func formatEndpoints(all []endpoint) string {
	var items []string
	for _, e := range all {
		items = append(items, e.name+"://"+net.JoinHostPort(e.host, e.port))
	}
	return strings.Join(items, ",")
}

func (r *reading) isController(e endpoint) bool {
	return slices.Contains(strings.Split(strings.ToUpper(strings.ReplaceAll(r.get("controller.listener.names"), " ", "")), ","), e.name)
}

func (r *reading) translateListeners() {
	// Testcontainers for .NET has written a trailing comma, which earlier versions of Kafka accept.
	const advertised = "advertised.listeners"
	if list, trailing := strings.CutSuffix(r.get(advertised), ","); trailing && r.in.image.standsIn {
		r.set(r.source(advertised), advertised, list)
	}

	r.deriveListeners()
	port := cmp.Or(r.get("port"), defaultPort)
	r.joinHostAndPort("advertised.", r.get("host.name"), port)
	r.joinHostAndPort("", r.defaultHost(), port)
	r.fillAdvertisedHosts()
}

func (in Input) bindsAll() bool { return in.image.present || in.AllInterfaces }

// defaultHost returns the host of the listeners that no setting gives one, or "" for all interfaces.
func (r *reading) defaultHost() string {
	if r.in.bindsAll() {
		return ""
	}

	unchecked := new(config.Static)
	for _, layer := range r.layers {
		unchecked = unchecked.With(layer.Name, layer.Values)
	}
	return unchecked.DefaultHost()
}

// joinHostAndPort translates host.name and port, which Kafka read until 3.0 if listeners was not set.
func (r *reading) joinHostAndPort(prefix, host, port string) {
	hostKey, portKey := prefix+"host.name", prefix+"port"
	if r.get(prefix+"listeners") != "" || r.get(hostKey)+r.get(portKey) == "" {
		return
	}
	host, port = cmp.Or(r.get(hostKey), host), cmp.Or(r.get(portKey), port)
	if net.ParseIP(host) != nil && strings.Contains(host, ":") {
		host = "[" + host + "]"
	}
	r.set(r.source(hostKey, portKey), prefix+"listeners", "PLAINTEXT://"+host+":"+port)
	for _, layer := range r.layers {
		delete(layer.Values, hostKey)
		delete(layer.Values, portKey)
	}
}

// deriveListeners binds each advertised port, as the apache and Confluent images do.
func (r *reading) deriveListeners() {
	layer, all := r.source("advertised.listeners"), endpoints(r.get("advertised.listeners"))
	if len(all) == 0 || r.get("listeners")+r.get("host.name")+r.get("port") != "" {
		return
	}
	for i := range all {
		all[i].host = r.defaultHost()
	}
	derived := formatEndpoints(all)
	// Only Confluent's image takes ZooKeeper and advertised listeners without listeners, and it always derives them.
	asConfluent := r.in.image.development && layer.Name == Environment && !r.bitnami && r.get("zookeeper.connect") != ""
	switch clients := slices.DeleteFunc(all, r.isController); {
	case len(clients) == 1 && clients[0].name == "PLAINTEXT" && !asConfluent:
		// A container may publish the default port under the advertised one.
		if clients[0].port != defaultPort {
			r.warnf("listeners", "the broker advertises port %s but listens on %s; unless that port is forwarded, set listeners=%s",
				clients[0].port, defaultPort, derived)
		}
	case layer.Name == Environment && !r.bitnami:
		r.set(layer, "listeners", derived)
		if r.defaultHost() == "" {
			r.warnf("listeners", "KAFKA_LISTENERS is not set, so the broker listens on all interfaces: %s", derived)
		}
	default:
		r.rejectf("advertised.listeners is set without listeners: set listeners=%s", derived)
	}
}

// fillAdvertisedHosts replaces an empty advertised host with the bound address, or else with the host name as Kafka does.
func (r *reading) fillAdvertisedHosts() {
	const key = "advertised.listeners"
	all := endpoints(r.get(key))
	for i, e := range all {
		if e.host != "" || r.isController(e) {
			continue
		}
		all[i].host = r.in.Hostname
		for _, bound := range endpoints(r.get("listeners")) {
			if bound.name == e.name && bound.host != "" && !net.ParseIP(bound.host).IsUnspecified() {
				all[i].host = bound.host
			}
		}
		r.set(r.source(key), key, formatEndpoints(all))
	}
}
