package authz

import (
	"log/slog"
	"testing"
	"testing/synctest"
	"time"

	"github.com/sluicelog/sluice/controller/acl"
	"github.com/sluicelog/sluice/controller/config"
	"github.com/sluicelog/sluice/kafkaproto/clock"
)

func TestLease(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		logger := slog.New(slog.DiscardHandler)
		if off := NewLease(config.Authorization{}, clock.System, logger, nil); off.Check(acl.NewPrincipal("User:alice")) != nil {
			t.Error("a broker without the setting rejects a user")
		}
		var confirmed clock.Lease
		l := NewLease(config.Authorization{MaxStaleness: 10 * time.Second, SuperUsers: []string{"User:admin", "Group:sre"}}, clock.System, logger,
			func() clock.Lease { return confirmed })
		sre, _ := acl.NewGroups("sre")
		expect := func(when string, expired bool) {
			t.Helper()
			if err := l.Check(acl.NewPrincipal("User:alice").WithGroups(sre)); (err != nil) != expired || l.Check(acl.NewPrincipal("User:admin")) != nil {
				t.Fatalf("%s: got %v", when, err)
			}
		}
		time.Sleep(9 * time.Second)
		expect("before the first confirmation", false)
		confirmed = clock.NewLease(clock.System, time.Second)
		time.Sleep(9 * time.Second)
		expect("within the bound", false)
		time.Sleep(2 * time.Second)
		expect("after the bound", true)
		confirmed = clock.NewLease(clock.System, time.Second)
		expect("with a controller again", false)
	})
}
