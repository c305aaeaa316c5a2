package authz

import (
	"fmt"
	"log/slog"
	"slices"
	"sync/atomic"

	"github.com/sluicelog/sluice/controller/acl"
	"github.com/sluicelog/sluice/controller/config"
	"github.com/sluicelog/sluice/kafkaproto/clock"
)

// Lease bounds how long a broker trusts its users and ACLs without confirming them with the controller. A nil *Lease
// never expires. It is safe for concurrent use.
type Lease struct {
	first      clock.Lease // a broker that has just registered has current metadata
	confirmed  func() clock.Lease
	superUsers []string
	logger     *slog.Logger
	reported   atomic.Bool // the log says that the lease has expired
}

// NewLease returns a lease that starts now, or nil if the settings have no bound. Confirmed returns a lease of any length,
// such that the broker's metadata has everything that was committed before its start.
func NewLease(settings config.Authorization, c clock.Clock, logger *slog.Logger, confirmed func() clock.Lease) *Lease {
	if settings.MaxStaleness == 0 {
		return nil
	}
	return &Lease{first: clock.NewLease(c, settings.MaxStaleness), confirmed: confirmed, superUsers: settings.SuperUsers, logger: logger}
}

// Expired reports whether users and ACLs may be outdated by more than the bound.
func (l *Lease) Expired() bool {
	if l == nil {
		return false
	}
	last := l.confirmed()
	last.Length = l.first.Length
	return !last.Valid() && !l.first.Valid()
}

// Check returns an error if the lease has expired and super.users does not name the user. A member of a group could have a new Deny.
func (l *Lease) Check(principal acl.Principal) error {
	if !l.Expired() || slices.Contains(l.superUsers, principal.String()) {
		return nil
	}
	return fmt.Errorf("this broker has not reached the controller for more than sluice.security.max.staleness.ms (%d), "+
		"so it serves only super users: use another broker", l.first.Length.Milliseconds())
}

// LogChange logs that the lease has expired or is valid again, if the last call found otherwise.
func (l *Lease) LogChange() {
	switch expired := l.Expired(); {
	case l == nil || l.reported.Swap(expired) == expired:
	case expired:
		l.logger.Warn("no contact with the controller for sluice.security.max.staleness.ms; only super users are served until " +
			"it is restored; check the other brokers and the network")
	default:
		l.logger.Info("users and ACLs are current again; all clients are served")
	}
}
