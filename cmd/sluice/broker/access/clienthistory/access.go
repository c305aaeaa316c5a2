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

// isUse reports whether the row makes its topic used.
func (r *row) isUse() bool {
	return r.Records() && (r.Operation == acl.Write || !r.client.OnlyLooks())
}

// merged returns the client that stands for all clients of a user on a listener. Looks stay apart, because they are no use
// of a topic.
func merged(c uses.Client) uses.Client {
	all := uses.Client{Principal: c.Principal, Listener: c.Listener, Anonymous: c.Anonymous, Cleartext: c.Cleartext, Merged: true}
	if c.OnlyLooks() {
		all.ClientID = c.ClientID
	}
	return all
}

// stemmed returns the access that stands for all whose generated names begin as that of a. It is a if the name is stable.
func stemmed(a uses.Access) uses.Access {
	if a.Unnamed {
		return a
	}
	if stem, generated := uses.Stem(a.Resource); generated {
		a.Resource.Name = stem
		a.Unnamed = true
	}
	return a
}

func unnamed(a uses.Access) uses.Access {
	a.Resource.Name = ""
	a.TopicID = kafkaproto.TopicID{}
	a.Unnamed = true
	return a
}
