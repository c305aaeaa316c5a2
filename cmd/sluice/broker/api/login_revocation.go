package api

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicelog/sluice/cmd/sluice/broker/access/audit"
	"github.com/sluicelog/sluice/kafkaproto/server"
)

// EndRevokedSessions closes the connections whose user or delegation token is gone, with their parked requests.
// A client that has deleted its own login still gets the response to that request.
func (b *Broker) EndRevokedSessions(conns []*server.Conn) {
	for _, c := range conns {
		info, opened := c.User().(*ClientInfo)
		if !opened {
			continue
		}
		l := &info.login
		identity := l.identity.Load()
		if identity == nil || !b.Authn.Revoked(c.Listener().Name, identity) || l.revoked.Swap(true) {
			continue
		}

		b.Audit.Denied(audit.Actor{Principal: identity.Principal, Addr: c.RemoteIP(), Listener: c.Listener().Name}, "", "", audit.DeletedLogin)
		if l.revoking.Load() {
			c.StopReading()
		} else {
			c.Close()
		}
	}
}

// rejectRevoked drops a request that was read before its session ended.
func (r *Request) rejectRevoked() bool {
	l := &r.Info().login
	if l.revoked.Load() {
		r.Close("")
		return true
	}
	if identity := l.identity.Load(); identity != nil && identity.LacksRequiredPAC() {
		r.Close("") // The client's next login is rejected, and audited with the reason.
		return true
	}

	revoking := canDeleteLogin(kmsg.Key(r.Key))
	if l.revoking.Load() != revoking {
		l.revoking.Store(revoking)
	}
	return false
}

func canDeleteLogin(key kmsg.Key) bool {
	return key == kmsg.AlterUserSCRAMCredentials || key == kmsg.ExpireDelegationToken ||
		key == kmsg.AlterConfigs || key == kmsg.IncrementalAlterConfigs
}
