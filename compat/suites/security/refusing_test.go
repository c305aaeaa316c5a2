package security

import (
	"fmt"
	"maps"
	"net/http"
	"slices"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/sasl/scram"

	"github.com/sluicelog/sluice/compat/rigs/bubble"
	"github.com/sluicelog/sluice/compat/rigs/cluster"
	"github.com/sluicelog/sluice/compat/rigs/site"
)

// awaitLeaders waits until exactly some brokers lead the partitions of orders, and checks that this lasts.
func awaitLeaders(s *site.Site, want ...int32) {
	s.T.Helper()
	broker := s.Connect().SeedBrokers()[0]
	check := func() error {
		req := kmsg.NewPtrMetadataRequest()
		req.Topics = []kmsg.MetadataRequestTopic{{Topic: new("orders")}}
		resp, err := req.RequestWith(s.T.Context(), broker)
		if err != nil {
			return err
		}

		leaders := make(map[int32]bool)
		for _, p := range resp.Topics[0].Partitions {
			leaders[p.Leader] = true
		}
		if got := slices.Sorted(maps.Keys(leaders)); !slices.Equal(got, want) {
			return fmt.Errorf("the leaders are %v, want %v", got, want)
		}
		return nil
	}

	s.Eventually(check)
	for range 30 { // Leadership returns to a preferred replica after 10 s.
		time.Sleep(time.Second)
		s.Must(check())
	}
}

// TestRollPassesBrokersThatRefuseClients stores an ACL when only the first of three brokers has the authorizer.
func TestRollPassesBrokersThatRefuseClients(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		s := site.Start(t, 3, secretFile(t, "only"), "sasl.enabled.mechanisms=SCRAM-SHA-256",
			"listener.security.protocol.map=PLAINTEXT:SASL_PLAINTEXT,CONTROLLER:PLAINTEXT",
			"sluice.bootstrap.scram=SCRAM-SHA-256=[name=admin,password=admin-pass]")
		as := func(user string) *site.Site {
			return s.With("--user="+user, "--password-file="+tlsFile(t, user+"-pass"), "--sasl-mechanism=SCRAM-SHA-256")
		}
		admin, shop := as("admin"), as("shop")
		admin.Await("admin", "user list")
		admin.Sluice("user create shop", "shop-pass")
		admin.Sluice("topic create orders -p 6 -r 3")

		turnOn := func(b *cluster.Broker) {
			t.Helper()
			admin.Healthy()
			s.Responds(b.HTTP(), safeToRestart, http.StatusOK, "")
			b.Override(withAuthorizer)
			b.Override("super.users=User:admin")
			b.Restart()
			s.Responds(b.HTTP(), "/readyz", http.StatusOK, "")
		}
		turnOn(s.Brokers[0])
		first := site.Of(t, s.Brokers[0])
		first.ClientOpts = append(first.ClientOpts, kgo.SASL(scram.Auth{User: "admin", Pass: "admin-pass"}.AsSha256Mechanism()))
		admin.Bootstrap, shop.Bootstrap = first.Servers(), first.Servers()
		admin.Sluice("acl create --principal shop --producer --topic orders")

		writesEverywhere := func() {
			t.Helper()
			for partition := range 6 {
				shop.Sluice(fmt.Sprint("produce orders -p ", partition), "order")
			}
		}
		for _, b := range s.Brokers[1:] {
			s.Responds(b.HTTP(), "/readyz", http.StatusServiceUnavailable, "[-] authorizer")
		}
		awaitLeaders(first, 1)
		writesEverywhere()
		s.Responds(s.Brokers[0].HTTP(), safeToRestart, http.StatusConflict, "node 2 is not ready (authorizer)")

		turnOn(s.Brokers[1])
		awaitLeaders(first, 1, 2)
		writesEverywhere()

		turnOn(s.Brokers[2])
		admin.Healthy()
		awaitLeaders(first, 1, 2, 3)
	})
}

// A broker without an authorizer serves its clients if the setting is empty, or if all of them are the anonymous super user.
func TestBrokerThatServesItsClientsStaysReady(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		s := site.Start(t, 3, secretFile(t, "only"))
		s.Sluice("topic create orders -p 6 -r 3")
		enforcing, empty := s.Brokers[0], s.Brokers[1]
		enforcing.Override(withAuthorizer)
		enforcing.Override("super.users=User:ANONYMOUS")
		enforcing.Restart()
		s.Eventually(func() error { return site.Of(t, enforcing).Try(protectPayroll).Err() })

		awaitLeaders(s, 1, 2, 3)
		for _, b := range s.Brokers {
			s.Responds(b.HTTP(), "/readyz", http.StatusOK, "")
		}

		empty.Override(emptyAuthorizer)
		empty.Restart()
		enforcing.Override("super.users=User:admin")
		enforcing.Restart()
		s.Responds(s.Brokers[2].HTTP(), "/readyz", http.StatusServiceUnavailable, "[-] authorizer")
		s.Responds(empty.HTTP(), "/readyz", http.StatusOK, "")
		awaitLeaders(site.Of(t, empty), 1, 2)

		enforcing.Override(emptyAuthorizer)
		enforcing.Restart()
		awaitLeaders(site.Of(t, empty), 1, 2)
	})
}

func TestRollThatTurnsTheAuthorizerOffKeepsTheLeaders(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		s := site.Start(t, 3, secretFile(t, "only"), withAuthorizer, "super.users=User:admin", "sasl.enabled.mechanisms=SCRAM-SHA-256",
			"listener.security.protocol.map=PLAINTEXT:SASL_PLAINTEXT,CONTROLLER:PLAINTEXT",
			"sluice.bootstrap.scram=SCRAM-SHA-256=[name=admin,password=admin-pass]")
		admin := s.With("--user=admin", "--password-file="+tlsFile(t, "admin-pass"), "--sasl-mechanism=SCRAM-SHA-256")
		admin.Await("admin", "user list")
		admin.Sluice("topic create orders -p 6 -r 3")
		admin.Sluice("acl create --principal shop --producer --topic orders")
		s.ClientOpts = append(s.ClientOpts, kgo.SASL(scram.Auth{User: "admin", Pass: "admin-pass"}.AsSha256Mechanism()))

		for _, b := range s.Brokers {
			b.Override(emptyAuthorizer)
			b.Restart()
			s.Responds(b.HTTP(), "/readyz", http.StatusOK, "")
			awaitLeaders(s, 1, 2, 3)
		}
	})
}
