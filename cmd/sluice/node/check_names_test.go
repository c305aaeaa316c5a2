package node

import (
	"context"
	"errors"
	"fmt"
	"net/netip"
	"strings"
	"testing"

	"github.com/sluicelog/sluice/controller/config"
)

// hostsFile maps names to their addresses, which are separated by spaces.
type hostsFile map[string]string

func (h hostsFile) LookupNetIP(_ context.Context, _, host string) (ips []netip.Addr, _ error) {
	if ip, err := netip.ParseAddr(host); err == nil {
		return []netip.Addr{ip}, nil
	}
	for ip := range strings.FieldsSeq(h[host]) {
		ips = append(ips, netip.MustParseAddr(ip))
	}
	if ips == nil {
		return nil, errors.New("no such host")
	}
	return ips, nil
}

func TestLoopbackNames(t *testing.T) {
	hosts := hostsFile{"a": "fd00::1 127.0.1.1 10.0.0.1", "b": "10.0.0.2", "near": "127.0.0.2", "localhost": "127.0.0.1"}
	for _, c := range []struct {
		clients, peers, seeds string
		warns                 bool
	}{
		{clients: "a", peers: "a", seeds: "a:9093,b:9093", warns: true},
		{clients: "a", peers: "0.0.0.0", seeds: "a:9093,10.0.0.2:9093", warns: true},
		{clients: "", peers: "a", seeds: "a:9093,unknown:9093", warns: true},
		{clients: "b", peers: "b", seeds: "a:9093,b:9093"},
		{clients: "", peers: "0.0.0.0", seeds: "a:9093,b:9093"},
		{clients: "localhost", peers: "b", seeds: "b:9093,10.0.0.3:9093"},
		{clients: "a", peers: "a", seeds: "a:9093,a:9193,near:9093,localhost:9293,127.0.0.3:9093"},
		{clients: "a", peers: "a"},
	} {
		static, _, err := config.NewStatic(config.Layer{Name: "test", Values: map[string]string{
			"listeners": "PLAINTEXT://" + c.clients + ":9092", "sluice.peer.listener": c.peers + ":9093", "sluice.seeds": c.seeds,
			"sluice.peer.secret.file": "secret",
		}})
		if err != nil {
			t.Fatal(err)
		}

		got := loopbackNames(t.Context(), hosts, static, config.NewResolver(static).Broker())
		named := len(got) == 1 && strings.Contains(fmt.Sprint(got), "a resolves to the loopback address 127.0.1.1")
		if named != c.warns || (!c.warns && got != nil) {
			t.Errorf("%+v: %v", c, got)
		}
	}
}

func TestPlaceOfAddresses(t *testing.T) {
	isLocal := func(ip netip.Addr) bool { return ip.IsLoopback() || ip.String() == "10.0.0.1" }
	for addresses, want := range map[string]hostPlace{
		"10.0.0.1":                   hostIsOwn,
		"127.0.1.1 10.0.0.1":         hostIsOwn,
		"10.0.0.2 10.0.0.1 10.0.0.3": hostIsShared,
		"10.0.0.2 10.0.0.3":          hostIsUnknown,
		"10.0.0.1 fd00::2":           hostIsUnknown,
		"10.0.0.1 203.0.113.1":       hostIsUnknown,
		"127.0.1.1 203.0.113.1":      hostIsUnknown,
	} {
		ips, err := hostsFile{"broker": addresses}.LookupNetIP(t.Context(), "ip", "broker")
		if got := placeOfAddresses(ips, isLocal); got != want || err != nil {
			t.Errorf("%s: got %d (%v), want %d", addresses, got, err, want)
		}
	}
}
