package uses

import (
	"net/netip"
	"time"

	"github.com/sluicelog/sluice/controller/acl"
	"github.com/sluicelog/sluice/kafkaproto"
)

// Retention is the running time for which an idle row is kept. It is longer than a month, so that a monthly job shows.
const Retention = 35 * 24 * time.Hour

// AnonymousPrincipal is the principal of a client without a login.
const AnonymousPrincipal = "User:ANONYMOUS"

// The client ids of in-process connections. Their callers cannot choose one.
const (
	HTTPClientID     = "sluice-http"
	InternalClientID = "sluice-internal"
)

// The client ids with which Sluice's tools read records without using the topic.
const (
	// DetailsClientID reads a detail that a result can omit, and earns no ACL.
	DetailsClientID = "sluice-details"
	// LookClientID reads the records that a topic's page opens with. The page fails without them.
	LookClientID = "sluice-look"
)

// OwnSoftware is the software name of the sluice command.
const OwnSoftware = "sluice"

// SearchSuffix ends the software version of the sluice command while it tries a SASL mechanism that is not its last.
const SearchSuffix = "-searching"

// MirrorClientIDPrefix begins the client id with which a mirror of any release reads its source.
const MirrorClientIDPrefix = "sluice-mirror-"

// Client is the sender of requests. The sender chooses ClientID, Software and Version, so escape them for display.
type Client struct {
	// Principal is zero in a row that stands for several users.
	Principal                   acl.Principal
	ClientID, Software, Version string
	Host                        netip.Addr
	Listener                    string
	// Anonymous is true without a login, and Cleartext if the connection is known to lack TLS.
	Anonymous, Cleartext bool
	// Merged is true if the memory limit has cost the end of ClientID, or all of it. The software and the host may be lost too.
	Merged bool
}

// Stemmed returns the client that stands for all whose generated client ids begin as that of c. It is c if the id is stable.
func (c Client) Stemmed() Client {
	if stem, generated := RandomStem(c.ClientID); generated {
		c.ClientID = stem
		c.Merged = true
	}
	return c
}

// OnlyLooks reports whether the client is one of Sluice's tools, with DetailsClientID or LookClientID. The id alone does not
// show that, because any program can choose it. A merged client has it only if the originals had only looked.
func (c Client) OnlyLooks() bool {
	isOwn := c.Software == OwnSoftware || c.Listener == HTTPListener || c.Merged
	return isOwn && (c.ClientID == DetailsClientID || c.ClientID == LookClientID)
}

// Access is what an authorizer is asked, or would be. The zero value only says that a client was there.
type Access struct {
	Operation acl.Operation
	Resource  acl.Resource
	// OrCluster, if set, is an operation on the cluster that allows the request too.
	OrCluster acl.Operation
	Denied    bool
	// TopicID is set if the client has written or fetched records of this topic, or has waited for some.
	TopicID kafkaproto.TopicID
	// Unnamed is true if a limit has cost the name of the resource. Resource.Name is then empty, or the Stem of the lost names.
	Unnamed bool
}

// TopicListing is the access of a client that lists all topics, which needs no permission.
func TopicListing() Access { return Access{Resource: acl.Topic("")} }

// ListsTopics reports whether the access is TopicListing.
func (a Access) ListsTopics() bool { return a.Operation == 0 && a.Resource.Type == acl.TypeTopic }

// ReadsTopic reports whether the client was allowed to fetch a topic, to subscribe to it, or to commit offsets in it.
func (a Access) ReadsTopic() bool {
	return a.Operation == acl.Read && a.Resource.Type == acl.TypeTopic && !a.Denied
}

// JoinsGroup reports whether the client was allowed to act as a member of a group.
func (a Access) JoinsGroup() bool {
	return a.Operation == acl.Read && a.Resource.Type == acl.TypeGroup && !a.Denied
}

// Records reports whether the access is to the records of a topic. That makes the topic used, unless it is a look.
func (a Access) Records() bool { return a.TopicID != kafkaproto.TopicID{} }

// Row sums up the requests of one client for one access.
type Row struct {
	Client
	Access
	Totals
}

// IsDetail reports whether the row is for a detail that a result can omit.
func (r *Row) IsDetail() bool {
	return r.ClientID == DetailsClientID && r.OnlyLooks() && r.Operation != acl.Write
}

// Totals are the times and the traffic of a row.
type Totals struct {
	// FirstMs and LastMs are wall times.
	FirstMs, LastMs int64
	// IdleMs is the running time since the last request. Use it for every comparison with a duration.
	IdleMs int64
	// Bytes counts records. BytesPerSec is the mean of the last 10 to 20 seconds.
	Bytes, BytesPerSec int64
}

// Add includes the totals of another row.
func (t *Totals) Add(other Totals) {
	t.FirstMs = min(t.FirstMs, other.FirstMs)
	t.LastMs = max(t.LastMs, other.LastMs)
	t.IdleMs = min(t.IdleMs, other.IdleMs)
	t.Bytes += other.Bytes
	t.BytesPerSec += other.BytesPerSec
}

// Sum adds up the rows that have the same client and access. It reuses the slice, and keeps the order.
func Sum(rows []Row) []Row {
	type key struct {
		client int
		Access
	}
	clients, places := make(map[Client]int), make(map[key]int, len(rows))
	sums := rows[:0]
	for _, row := range rows {
		id, known := clients[row.Client]
		if !known {
			id = len(clients)
			clients[row.Client] = id
		}

		if at, found := places[key{id, row.Access}]; found {
			sums[at].Add(row.Totals)
		} else {
			places[key{id, row.Access}] = len(sums)
			sums = append(sums, row)
		}
	}
	return sums
}
