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

// DetailsClientID is the client id with which Sluice's tools read a detail that their result can omit. It earns no ACL.
const DetailsClientID = "sluice-details"

// Client is the sender of requests. The sender chooses ClientID, Software and Version, so escape them for display.
type Client struct {
	// Principal is zero in a row that stands for several users.
	Principal                   acl.Principal
	ClientID, Software, Version string
	Host                        netip.Addr
	Listener                    string
	// Anonymous is true without a login, and Cleartext if the connection is known to lack TLS.
	Anonymous, Cleartext bool
	// Merged is true if the memory limit has cost the client id, the software and the host.
	Merged bool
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
	// Unnamed is true if a limit has cost the name of the resource.
	Unnamed bool
}

// Records reports whether the access is to the records of a topic, which is what makes the topic used.
func (a Access) Records() bool { return a.TopicID != kafkaproto.TopicID{} }

// Row sums up the requests of one client for one access.
type Row struct {
	Client
	Access
	Totals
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
