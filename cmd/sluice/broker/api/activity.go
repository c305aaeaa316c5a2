package api

import (
	"sync/atomic"

	"github.com/sluicelog/sluice/cmd/sluice/broker/access/authn"
	"github.com/sluicelog/sluice/kafkaproto/server"
)

// activity is what a connection has done so far. Any goroutine may read it.
type activity struct {
	clientID, software, softwareVersion atomic.Pointer[string]
	lastAPI                             atomic.Pointer[Row]
	requests, throttledMs               atomic.Int64
	awaitedFetchQuota                   atomic.Bool // the last fetch response was throttled
	throttles                           throttleHistory
	referral                            referredConn
}

func (a *activity) record(r *Request) {
	a.requests.Add(1)
	a.referral.note(r)
	if a.lastAPI.Load() != r.row {
		a.lastAPI.Store(r.row)
	}
	if unnull(a.clientID.Load()) != r.ClientID {
		a.clientID.Store(new(r.ClientID))
	}
}

// ConnSummary describes a client connection. The client chooses ClientID, Software and SoftwareVersion.
type ConnSummary struct {
	Principal, ClientID, Software, SoftwareVersion, LastAPI string
	Requests, ThrottledMs                                   int64
}

// DescribeConn returns the current state of a connection. It may be called from any goroutine.
func DescribeConn(c *server.Conn) ConnSummary {
	info, ok := c.User().(*ClientInfo)
	if !ok { // still in the TLS handshake
		return ConnSummary{Principal: authn.Anonymous.String()}
	}
	a := &info.activity
	s := ConnSummary{
		Principal: info.Principal(), ClientID: unnull(a.clientID.Load()), Requests: a.requests.Load(), ThrottledMs: a.throttledMs.Load(),
		Software: unnull(a.software.Load()), SoftwareVersion: unnull(a.softwareVersion.Load()),
	}
	if row := a.lastAPI.Load(); row != nil {
		s.LastAPI = row.Name
	}
	return s
}
