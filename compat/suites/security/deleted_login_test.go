package security

import (
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicelog/sluice/compat/rigs/bubble"
	"github.com/sluicelog/sluice/compat/rigs/cluster"
	"github.com/sluicelog/sluice/compat/rigs/site"
)

func deleteUser(t *testing.T, c frameConn, user string) {
	t.Helper()
	deletions := []kmsg.AlterUserSCRAMCredentialsRequestDeletion{{Name: user, Mechanism: 1}}
	resp, ok := c.call(&kmsg.AlterUserSCRAMCredentialsRequest{Deletions: deletions}).(*kmsg.AlterUserSCRAMCredentialsResponse)
	if !ok || resp.Results[0].ErrorCode != 0 {
		t.Fatalf("delete %s: %+v", user, resp)
	}
}

// TestDeletionEndsSessions has no authorizer, so only the deletion can end a session.
func TestDeletionEndsSessions(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		brokers := cluster.StartSeveral(t, 3, loginOptions("sluice.peer.secret.file="+tlsFile(t, "the secret of the peers")))
		s := site.Of(t, brokers...)
		admin := awaitLogin(t, brokers[0].Address(), scramLogin("admin"), true)
		admin.call(upsertUsers(t, "leaver", "stayer", "returner"))
		token := awaitLogin(t, brokers[0].Address(), scramLogin("stayer"), true).
			call(&kmsg.CreateDelegationTokenRequest{Version: 3}).(*kmsg.CreateDelegationTokenResponse)

		var ending, lasting []frameConn
		for _, b := range brokers {
			ending = append(ending, awaitLogin(t, b.Address(), scramLogin("leaver"), true),
				awaitLogin(t, b.Address(), scramLogin("returner"), true),
				awaitLogin(t, b.Address(), tokenLogin(token).AsSha256Mechanism(), true))
			lasting = append(lasting, awaitLogin(t, b.Address(), scramLogin("stayer"), true), awaitLogin(t, b.Address(), plainLogin("alice"), true))
		}

		writer := s.Connect(kgo.SASL(scramLogin("admin")), kgo.AllowAutoTopicCreation(), kgo.DefaultProduceTopic("payroll"))
		reader := s.Connect(kgo.SASL(scramLogin("leaver")), kgo.ConsumeTopics("payroll"), kgo.FetchMaxWait(time.Minute))
		s.Must(writer.ProduceSync(t.Context(), kgo.StringRecord("before")).FirstErr())
		if got := reader.PollFetches(t.Context()).NumRecords(); got != 1 {
			t.Fatalf("read %d records before the deletion", got)
		}
		time.Sleep(time.Second) // The next fetch parks.

		deleteUser(t, admin, "leaver")
		deleteUser(t, admin, "returner")
		renewal := upsertUsers(t, "returner", "stayer")
		renewal.Upsertions[1].SaltedPassword = make([]byte, 32)
		admin.call(renewal)
		lasting[0].call(&kmsg.ExpireDelegationTokenRequest{Version: 2, HMAC: token.HMAC, ExpiryPeriodMillis: -1})
		s.Must(writer.ProduceSync(t.Context(), kgo.StringRecord("after")).FirstErr())
		time.Sleep(time.Second)

		if got := reader.BufferedFetchRecords(); got != 0 {
			t.Errorf("the parked fetch of a deleted user got %d records", got)
		}
		for i, c := range ending {
			if c.served() {
				t.Errorf("session %d of a deleted user or token is served", i)
			}
		}
		for i, c := range lasting {
			if !c.served() {
				t.Errorf("session %d of another user, or one with a new password, has ended", i)
			}
		}

		for i, user := range []string{"admin", "returner"} {
			own := awaitLogin(t, brokers[i+1].Address(), scramLogin(user), true)
			deleteUser(t, own, user)
			time.Sleep(time.Second)
			if own.served() {
				t.Errorf("%s is served after it has deleted itself", user)
			}
		}
	})
}

func TestRemovedPlainUserLosesSession(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		b := cluster.Start(t, loginOptions())
		alice := awaitLogin(t, b.Address(), plainLogin("alice"), true)
		bob := awaitLogin(t, b.Address(), plainLogin("bob"), true)

		users := strings.NewReplacer("user_alice", "user_dave", loginPassword, "another password").Replace(loginUsers)
		bob.call(&kmsg.IncrementalAlterConfigsRequest{Resources: []kmsg.IncrementalAlterConfigsRequestResource{{
			ResourceType: kmsg.ConfigResourceTypeBroker, ResourceName: "1",
			Configs: []kmsg.IncrementalAlterConfigsRequestResourceConfig{{Name: "listener.name.plaintext.plain.sasl.jaas.config", Value: &users}},
		}}})

		site.Poll(t, "the end of the removed user's session", func() bool { return !alice.served() })
		if !bob.served() {
			t.Error("a new password has ended a session")
		}
	})
}
