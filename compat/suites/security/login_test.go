package security

import (
	"bytes"
	"context"
	"encoding/base64"
	"encoding/binary"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/sasl/plain"

	"github.com/sluicelog/sluice/cmd/sluice/broker/api"
	"github.com/sluicelog/sluice/compat/rigs/bubble"
	"github.com/sluicelog/sluice/compat/rigs/cluster"
	"github.com/sluicelog/sluice/compat/rigs/process"
	"github.com/sluicelog/sluice/compat/rigs/site"
	"github.com/sluicelog/sluice/kafkaproto/ask"
	"github.com/sluicelog/sluice/kafkaproto/mirrors"
	"github.com/sluicelog/sluice/kafkaproto/remotestorage"
	"github.com/sluicelog/sluice/kafkaproto/restore"
)

const loginTokenKey = "canary-token-key"

func loginOptions(overrides ...string) cluster.Options {
	return cluster.Options{
		Args: []string{"--verbose", "--add-scram", "SCRAM-SHA-256=[name=admin,password=" + loginPassword + "]"},
		Overrides: append([]string{
			"listener.security.protocol.map=PLAINTEXT:SASL_PLAINTEXT", "sasl.enabled.mechanisms=PLAIN,SCRAM-SHA-256",
			"listener.name.plaintext.plain.sasl.jaas.config=" + loginUsers, "delegation.token.secret.key=" + loginTokenKey,
			"connection.failed.authentication.delay.ms=0", "sluice.http.listeners=", "sluice.sasl.timeout.ms=60000",
		}, overrides...),
	}
}

func TestNoAPIBeforeAuthentication(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		b := cluster.Start(t, loginOptions("connections.max.reauth.ms=3600000"))
		states := map[string]func(frameConn){
			"first":             func(frameConn) {},
			"after ApiVersions": func(c frameConn) { c.call(&kmsg.ApiVersionsRequest{}) },
			"after handshake 0": func(c frameConn) { c.call(&kmsg.SASLHandshakeRequest{Mechanism: "PLAIN"}) },
			"after handshake 1": func(c frameConn) { c.handshake("PLAIN") },
			"during SCRAM":      func(c frameConn) { c.handshake("SCRAM-SHA-256"); c.authenticate("n,,n=admin,r=abc") },
			"after a failure":   func(c frameConn) { c.login(plainLogin("nobody"), 2) },
			"re-authenticating": func(c frameConn) { c.login(plainLogin("alice"), 2); c.handshake("PLAIN") },
		}
		for _, row := range api.Supported {
			if slices.Contains([]kmsg.Key{kmsg.ApiVersions, kmsg.SASLHandshake, kmsg.SASLAuthenticate}, kmsg.Key(row.Key)) {
				continue
			}
			req := kmsg.RequestForKey(row.Key)
			switch row.Key {
			case remotestorage.Key:
				req = new(remotestorage.Request)
			case ask.Key:
				req = new(ask.Request)
			case mirrors.Key:
				req = new(mirrors.Request)
			case restore.Key:
				req = new(restore.Request)
			}
			for version := row.Min; version <= row.Max; version++ {
				req.SetVersion(version)
				for state, enter := range states {
					c := dialFrames(t, b.Address())
					enter(c)
					if c.roundTrip(requestFrame(req)) != nil {
						t.Errorf("%s v%d got a response in the state %q", row.Name, version, state)
					}
					failOn(t, c.Close())
				}
			}
		}

		// A request that is pipelined after a wrong password must have no effect.
		c := dialFrames(t, b.Address())
		c.handshake("PLAIN")
		wrong := &kmsg.SASLAuthenticateRequest{SASLAuthBytes: []byte("\x00alice\x00wrong")}
		c.roundTrip(append(requestFrame(wrong), requestFrame(upsertUsers(t, "pipelined"))...))
		if c.roundTrip(nil) != nil {
			t.Error("a pipelined request got a response")
		}
		admin := awaitLogin(t, b.Address(), scramLogin("admin"), true)
		admin.call(upsertUsers(t)) // waits for earlier commands
		if users := admin.call(&kmsg.DescribeUserSCRAMCredentialsRequest{}).(*kmsg.DescribeUserSCRAMCredentialsResponse).Results; len(users) != 1 {
			t.Errorf("got users %v, want only admin", users)
		}
	})
}

func TestBoundsBeforeAuthentication(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		b := cluster.Start(t, loginOptions("connection.failed.authentication.delay.ms=300"))
		c := dialFrames(t, b.Address())
		c.handshake("PLAIN")
		for _, c := range []frameConn{c, dialFrames(t, b.Address())} {
			if c.roundTrip(binary.BigEndian.AppendUint32(nil, 64<<10+1)) != nil {
				t.Error("an oversized frame got a response")
			}
		}
		c = dialFrames(t, b.Address())
		for n := 1; c.call(&kmsg.ApiVersionsRequest{}) != nil; n++ {
			if n > 6 {
				t.Fatal("ApiVersions is served more than 6 times")
			}
		}
		start := time.Now()
		dialFrames(t, b.Address()).login(plainLogin("nobody"), 2)
		if took := time.Since(start); took < 300*time.Millisecond {
			t.Errorf("a failed login was delayed by only %v", took)
		}
		b = cluster.Start(t, loginOptions("sluice.sasl.timeout.ms=500"))
		loggedIn := awaitLogin(t, b.Address(), plainLogin("alice"), true)
		if dialFrames(t, b.Address()).roundTrip(nil) != nil || !loggedIn.served() {
			t.Error("the login timeout must close a silent connection and no other")
		}
	})
}

func TestCredentialsSurviveFailover(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		secret := filepath.Join(t.TempDir(), "secret")
		failOn(t, os.WriteFile(secret, []byte("the secret of the peers"), 0o600))
		brokers := cluster.StartSeveral(t, 3, loginOptions("sluice.peer.secret.file="+secret,
			"metadata.log.max.record.bytes.between.snapshots=4096", "default.replication.factor=3"))
		var conns []frameConn
		for i, b := range brokers {
			c := dialFrames(t, b.Address())
			if c.login(scramLogin("admin"), 2); !c.served() {
				t.Fatalf("broker %d listens before the first user exists", i+1)
			}
			var users []string
			for n := range 2000 {
				users = append(users, fmt.Sprint("user-", i, "-", n))
			}
			c.call(upsertUsers(t, users...))
			conns = append(conns, c)
		}
		owner := plainLogin("alice") // The deletion of admin would take its tokens along.
		token := awaitLogin(t, brokers[0].Address(), owner, true).call(&kmsg.CreateDelegationTokenRequest{Version: 3}).(*kmsg.CreateDelegationTokenResponse)
		for _, b := range brokers[1:] {
			c := awaitLogin(t, b.Address(), owner, true)
			if resp := c.call(&kmsg.RenewDelegationTokenRequest{Version: 2, HMAC: token.HMAC}); resp.(*kmsg.RenewDelegationTokenResponse).ErrorCode != 0 {
				t.Fatalf("renew a new token: %+v", resp)
			}
		}
		controller := conns[0].call(&kmsg.MetadataRequest{Version: 1}).(*kmsg.MetadataResponse).ControllerID
		deleter := awaitLogin(t, brokers[controller%3].Address(), owner, true) // The deletion ends admin's sessions.
		brokers[controller-1].Kill()
		deletion := &kmsg.AlterUserSCRAMCredentialsRequest{Deletions: []kmsg.AlterUserSCRAMCredentialsRequestDeletion{{Name: "admin", Mechanism: 1}}}
		site.Poll(t, "the outcome of the deletion", func() bool {
			code := deleter.call(deletion).(*kmsg.AlterUserSCRAMCredentialsResponse).Results[0].ErrorCode
			return !kerr.IsRetriable(kerr.ErrorForCode(code))
		})
		for _, b := range brokers {
			b.Kill()
		}
		cluster.StartAll(t, brokers)
		for i, b := range brokers {
			c := dialFrames(t, b.Address())
			if c.login(scramLogin("admin"), 2); c.served() {
				t.Errorf("the deleted first user can log in on broker %d", i+1)
			}
			dialFrames(t, b.Address()).login(plain.Auth{User: "alice", Pass: loginPassword + "x"}.AsMechanism(), 2)
			awaitLogin(t, b.Address(), scramLogin(fmt.Sprint("user-", (i+1)%3, "-1999")), true)
			c = awaitLogin(t, b.Address(), tokenLogin(token).AsSha256Mechanism(), true)
			settings := c.roundTrip(requestFrame(&kmsg.DescribeConfigsRequest{Version: 4, IncludeSynonyms: true, Resources: []kmsg.DescribeConfigsRequestResource{
				{ResourceType: kmsg.ConfigResourceTypeBroker, ResourceName: fmt.Sprint(i + 1)},
			}}))
			if !bytes.Contains(settings, []byte("plain.sasl.jaas.config")) || bytes.Contains(settings, []byte("canary")) {
				t.Error("DescribeConfigs must list the secret settings without their values")
			}
		}
		salted := base64.StdEncoding.EncodeToString(upsertUsers(t, "").Upsertions[0].SaltedPassword)
		for _, b := range brokers {
			b.Kill()
			checkNoSecrets(t, b.Dir(), loginPassword, loginTokenKey, tokenLogin(token).Pass, salted)
		}
	})
}

// checkNoSecrets searches the log and the data of a broker.
func checkNoSecrets(t *testing.T, dir string, secrets ...string) {
	failOn(t, filepath.WalkDir(dir, func(path string, entry fs.DirEntry, err error) error {
		if err != nil || entry.IsDir() {
			return err
		}
		content, err := os.ReadFile(path)
		for _, secret := range secrets {
			if bytes.Contains(content, []byte(secret)) {
				t.Errorf("%s contains %q", path, secret)
			}
		}
		return err
	}))
}

func TestReauthenticationUnderLoad(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		b := cluster.Start(t, loginOptions("connections.max.reauth.ms=3000"))
		client, err := process.NewClient(kgo.SeedBrokers(b.Address()), kgo.SASL(scramLogin("admin")), kgo.AllowAutoTopicCreation(),
			kgo.DefaultProduceTopic("t"), kgo.ConsumeTopics("t"), kgo.ProducerBatchCompression(kgo.NoCompression()))
		failOn(t, err)
		defer client.Close()
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		// The records are larger than the frame limit that applies during a login.
		value := strings.Repeat("v", 100_000)
		for offset := range int64(50) {
			failOn(t, client.ProduceSync(ctx, kgo.StringRecord(value)).FirstErr())
			fetches := client.PollRecords(ctx, 1)
			failOn(t, fetches.Err())
			if got := fetches.Records()[0].Offset; got != offset {
				t.Fatalf("got offset %d, want %d", got, offset)
			}
			time.Sleep(100 * time.Millisecond)
		}
		if output := b.Output(); strings.Contains(output, "out of bounds") || strings.Contains(output, "before authentication") {
			t.Error("the broker closed a connection that was re-authenticating")
		}
	})
}
