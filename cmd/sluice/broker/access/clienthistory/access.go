package clienthistory

import (
	"strings"

	"github.com/sluicelog/sluice/cmd/sluice/broker/access/audit"
	"github.com/sluicelog/sluice/cmd/sluice/calls/uses"
	"github.com/sluicelog/sluice/controller/acl"
	"github.com/sluicelog/sluice/kafkaproto"
)

// HTTPClient returns the client of an HTTP request. Its software is the first product of the User-Agent header.
func HTTPClient(a audit.Actor) uses.Client {
	product, _, _ := strings.Cut(a.UserAgent, " ")
	software, version, _ := strings.Cut(product, "/")
	return uses.Client{
		Principal: a.Principal, ClientID: uses.HTTPClientID, Software: software, Version: version,
		Host: a.Addr, Listener: a.Listener, Cleartext: a.Cleartext,
	}
}

func joinsGroup(a uses.Access) bool {
	return a.Operation == acl.Read && a.Resource.Type == acl.TypeGroup && !a.Denied
}

func unnamed(a uses.Access) uses.Access {
	a.Resource.Name = ""
	a.TopicID = kafkaproto.TopicID{}
	a.Unnamed = true
	return a
}
