package config

import (
	"net"
	"strings"
)

// DefaultHost returns the host of the client listener when listeners is not set. It is a loopback address unless a
// setting names another host, and then "" for all interfaces.
//
// The peer port follows this host if a seed is remote, so the seeds must count: the nodes would lose each other otherwise.
func (s *Static) DefaultHost() string {
	for _, key := range []string{
		"sluice.seeds", "controller.quorum.voters", "controller.quorum.bootstrap.servers",
		"sluice.peer.listener", "sluice.peer.advertised", "advertised.listeners",
	} {
		for _, item := range trimmedList(s.values[key]) {
			if !strings.EqualFold(item, "auto") && !Local(withoutName(item)) {
				return ""
			}
		}
	}

	for _, item := range trimmedList(s.values["advertised.listeners"]) {
		if host, _, _ := net.SplitHostPort(withoutName(item)); net.ParseIP(host) != nil {
			return host // such as ::1, which clients could not reach on 127.0.0.1
		}
	}
	return "127.0.0.1"
}

// withoutName removes the NAME:// of a listener.
func withoutName(item string) string {
	if _, addr, named := strings.Cut(item, "://"); named {
		return addr
	}
	return item
}

// defaultListeners is Kafka's default if listeners is set, because tools show it as a synonym.
func (s *Static) defaultListeners() string {
	host := ""
	if _, set := s.values["listeners"]; !set && !s.allInterfaces {
		host = s.DefaultHost()
	}
	return "PLAINTEXT://" + net.JoinHostPort(host, "9092")
}
