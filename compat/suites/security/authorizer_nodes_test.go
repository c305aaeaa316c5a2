package security

import (
	"errors"
	"fmt"
	"net/http"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/sasl/plain"

	"github.com/sluicelog/sluice/compat/rigs/bubble"
	"github.com/sluicelog/sluice/compat/rigs/cluster"
	"github.com/sluicelog/sluice/compat/rigs/process"
	"github.com/sluicelog/sluice/compat/rigs/site"
)

// securedSite is a dedicated controller and a broker. All listeners have the PLAIN users admin, a super user, and alice.
type securedSite struct {
	*site.Site
	controller, broker *cluster.Broker
}

func startSecured(t *testing.T, onController ...string) securedSite {
	t.Helper()
	const users = `.plain.sasl.jaas.config=` + plainJAAS + `username=admin password="admin-pass" user_admin="admin-pass" user_alice="alice-pass";`
	controllers, brokers := cluster.NewSeparate(t, 1, 1, cluster.Options{ReadyWithin: site.Patience, Overrides: []string{
		strings.TrimSpace(tlsAuthorizer), "super.users=User:admin", "sluice.http.metrics=authorized",
		"listener.security.protocol.map=PLAINTEXT:SASL_PLAINTEXT,CONTROLLER:SASL_PLAINTEXT", "sasl.enabled.mechanisms=PLAIN",
		"sasl.mechanism.controller.protocol=PLAIN", "listener.name.controller" + users, "listener.name.plaintext" + users,
	}})
	for _, setting := range onController {
		controllers[0].Override(setting)
	}
	cluster.StartAll(t, append(controllers, brokers...))
	return securedSite{site.Of(t, brokers...), controllers[0], brokers[0]}
}

// as returns the flags with which a command logs in.
func (s securedSite) as(user string) string {
	return " --command-config " + tlsFile(s.T.(*testing.T), fmt.Sprintf("security.protocol=SASL_PLAINTEXT\nsasl.mechanism=PLAIN\n"+
		`sasl.jaas.config=%susername=%s password="%[2]s-pass";`, plainJAAS, user))
}

// createVia creates a topic through one node, and returns the error and its message.
func (s securedSite) createVia(node *cluster.Broker, user, topic string) (string, error) {
	client, err := process.NewClient(kgo.SeedBrokers(node.Address()), kgo.SASL(plain.Auth{User: user, Pass: user + "-pass"}.AsMechanism()))
	s.Must(err)
	defer client.Close()
	req := kmsg.NewPtrCreateTopicsRequest()
	req.Topics = []kmsg.CreateTopicsRequestTopic{{Topic: topic, NumPartitions: 1, ReplicationFactor: 1}}
	resp, err := req.RequestWith(s.T.Context(), client.SeedBrokers()[0])
	s.Must(err)
	if message := resp.Topics[0].ErrorMessage; message != nil {
		return *message, kerr.ErrorForCode(resp.Topics[0].ErrorCode)
	}
	return "", kerr.ErrorForCode(resp.Topics[0].ErrorCode)
}

func (s securedSite) restartController(settings ...string) {
	for _, setting := range settings {
		s.controller.Override(setting)
	}
	s.controller.Restart()
}

func TestLaxerNodeServesNoAdministration(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		s := startSecured(t, "authorizer.class.name=")
		denied := func(user, remedy string) {
			t.Helper()
			if message, err := s.createVia(s.controller, user, "denied"); !errors.Is(err, kerr.TopicAuthorizationFailed) || !strings.Contains(message, remedy) {
				t.Errorf("%s creates a topic through the controller: %v: %s", user, err, message)
			}
		}
		allowed := func(node *cluster.Broker, user, topic string) {
			t.Helper()
			s.Eventually(func() error { _, err := s.createVia(node, user, topic); return err })
		}
		health := func(status int, pattern string) {
			t.Helper()
			s.Eventually(func() error { _, err := s.Match(status, pattern, "cluster health -o json"+s.as("admin")); return err })
		}
		allowed(s.broker, "admin", "first")
		denied("alice", "authorizer.class.name")
		denied("admin", "sluice.authorizer.check.nodes=false")
		health(1, "authorizer_missing")
		s.broker.Kill() // Its settings still count.
		s.restartController()
		denied("alice", "node 1 has one")
		s.broker.Restart()

		s.restartController(strings.TrimSpace(tlsAuthorizer), "allow.everyone.if.no.acl.found=true")
		denied("alice", "allow.everyone.if.no.acl.found of node 1")
		allowed(s.controller, "admin", "second")
		health(1, "authorizer_differs")
		s.restartController("allow.everyone.if.no.acl.found=false", "super.users=User:admin;User:alice")
		denied("alice", "super.users")
		health(0, "authorizer_differs")
		s.restartController("sluice.authorizer.check.nodes=false")
		allowed(s.controller, "alice", "third")
		s.restartController("super.users=User:admin")
		health(0, `"healthy": ?true`)
		if report := s.Sluice("cluster health -o json" + s.as("admin")); strings.Contains(report, "authorizer_") {
			t.Errorf("the nodes agree, but health reports: %s", report)
		}

		s.restartController("authorizer.class.name=", "sluice.authorizer.check.nodes=true")
		s.broker.Override("authorizer.class.name=")
		s.broker.Restart()
		allowed(s.controller, "alice", "fourth")
		health(0, `"healthy": ?true`)
	})
}

func TestControllerAcceptsLoginsOverHTTP(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		s := startSecured(t)
		for login, want := range map[string]int{
			"admin:admin-pass@": http.StatusOK, "alice:alice-pass@": http.StatusForbidden, "admin:wrong@": http.StatusUnauthorized, "": http.StatusForbidden,
		} {
			s.Responds(login+s.controller.HTTP(), "/metrics", want, "")
		}
	})
}

// TestAnonymousSuperUserKeepsAdministration stops a rolling restart that turns the authorizer on before its last broker.
func TestAnonymousSuperUserKeepsAdministration(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		s := site.Start(t, 3, secretFile(t, "only"))
		turnOn := func(b *cluster.Broker, superUsers string) {
			b.Override(withAuthorizer)
			b.Override("super.users=" + superUsers)
			b.Restart()
		}
		last := site.Of(t, s.Brokers[2]).Connect().SeedBrokers()[0]

		turnOn(s.Brokers[0], "User:admin;User:ANONYMOUS")
		turnOn(s.Brokers[1], "User:admin")
		awaitCreation(s, last, kerr.TopicAuthorizationFailed)
		turnOn(s.Brokers[1], "User:admin;User:ANONYMOUS")
		awaitCreation(s, last, nil)
	})
}

// A block outranks super.users, also on a broker that ignores the ACLs.
func TestBlockedAnonymousSuperUserCannotAdminister(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		s := site.New(t, 3, cluster.Options{Overrides: []string{
			secretFile(t, "only"), withAuthorizer, "super.users=User:admin;User:ANONYMOUS", "sasl.enabled.mechanisms=SCRAM-SHA-256",
		}})
		admin := s.With("--user=admin", "--password-file="+tlsFile(t, "admin-pass"), "--sasl-mechanism=SCRAM-SHA-256")
		for _, b := range s.Brokers {
			admin.Bootstrap = cluster.FreeAddress(t)
			b.Override("listeners=PLAINTEXT://" + b.Address() + ",SASL_PLAINTEXT://" + admin.Bootstrap)
		}
		s.Start()
		s.Sluice("user create admin", "admin-pass")
		admin.Await("admin", "user list")

		ignoring := s.Brokers[0]
		ignoring.Override(emptyAuthorizer)
		ignoring.Restart()
		anonymous := site.Of(t, ignoring).Connect().SeedBrokers()[0]
		awaitCreation(s, anonymous, nil)
		admin.Sluice("user block ANONYMOUS --yes")
		awaitCreation(s, anonymous, kerr.TopicAuthorizationFailed)
	})
}

// awaitCreation waits until a broker has this result for the creation of a topic.
func awaitCreation(s *site.Site, broker *kgo.Broker, want error) {
	s.T.Helper()
	s.Eventually(func() error {
		req := kmsg.NewPtrCreateTopicsRequest()
		req.ValidateOnly = true
		req.Topics = []kmsg.CreateTopicsRequestTopic{{Topic: "orders", NumPartitions: 1, ReplicationFactor: 1}}
		resp, err := req.RequestWith(s.T.Context(), broker)
		if err != nil {
			return err
		}
		if got := kerr.ErrorForCode(resp.Topics[0].ErrorCode); !errors.Is(got, want) {
			return fmt.Errorf("the broker responds with error code %d", resp.Topics[0].ErrorCode)
		}
		return nil
	})
}
