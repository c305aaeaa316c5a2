package node

import (
	"errors"
	"net"
	"net/http"
	"net/url"
	"strings"
	"syscall"

	"github.com/sluicelog/sluice/cmd/sluice/broker/features/registry"
	"github.com/sluicelog/sluice/cmd/sluice/web/httpserver"
	"github.com/sluicelog/sluice/controller/config"
)

// listenRegistry binds the addresses of the schema registry. They respond with status 503 until the broker serves.
func (n *Node) listenRegistry() error {
	if n.o.Static.IsDedicatedController() {
		return nil
	}
	for _, addr := range n.o.Static.HTTP().RegistryListeners {
		service := httpserver.Service{
			Addrs: []string{addr}, Setting: config.RegistryListenersKey, Reject: registry.Reject,
			Serve: func(w http.ResponseWriter, r *http.Request, c httpserver.Caller) {
				n.broker.Registry.Handler(c.Actor).ServeHTTP(w, r)
			},
		}
		bound, err := n.admin.Listen(service)
		if errors.Is(err, syscall.EADDRINUSE) && n.o.Static.Get(config.RegistryFallbackKey) == "true" {
			service.Addrs[0] = addr[:strings.LastIndex(addr, ":")] + ":0"
			if bound, err = n.admin.Listen(service); err == nil {
				n.o.Logger.Warn("the port of the schema registry is in use, so it has taken another; give clients the new address",
					"configured", addr, "addr", bound[0].String())
			}
		}
		if err != nil {
			return err
		}
		host, _, _ := net.SplitHostPort(strings.TrimPrefix(addr, "https://"))
		_, port, _ := net.SplitHostPort(bound[0].String())
		if net.ParseIP(host).IsUnspecified() {
			host = ""
		}
		u := url.URL{Scheme: "http", Host: net.JoinHostPort(host, port)}
		if strings.HasPrefix(addr, "https://") {
			u.Scheme = "https"
		}
		n.registryURLs = append(n.registryURLs, u)
	}
	return nil
}

// RegistryURLs returns the URLs at which a program on this machine reaches the schema registry.
func (n *Node) RegistryURLs() (urls []string) {
	for _, u := range n.registryURLs {
		if u.Hostname() == "" {
			u.Host = "localhost" + u.Host
		}
		urls = append(urls, u.String())
	}
	return urls
}
