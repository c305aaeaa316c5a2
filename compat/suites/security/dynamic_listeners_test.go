package security

import (
	"errors"
	"slices"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicelog/sluice/compat/rigs/bubble"
	"github.com/sluicelog/sluice/compat/rigs/cluster"
	"github.com/sluicelog/sluice/compat/rigs/process"
	"github.com/sluicelog/sluice/compat/rigs/site"
	"github.com/sluicelog/sluice/kafkaproto/testcert"
)

// brokerSettings alters the settings of broker 1.
type brokerSettings struct {
	t     *testing.T
	admin *kadm.Client
}

// alter sets each key=value and deletes each bare key. It expects an error that contains rejection, if that is not empty.
func (s brokerSettings) alter(rejection string, settings ...string) {
	s.t.Helper()
	changes := make([]kadm.AlterConfig, len(settings))
	for i, setting := range settings {
		changes[i] = kadm.AlterConfig{Name: setting, Op: kadm.DeleteConfig}
		if name, value, ok := strings.Cut(setting, "="); ok {
			changes[i] = kadm.AlterConfig{Name: name, Value: &value}
		}
	}
	results, err := s.admin.AlterBrokerConfigs(s.t.Context(), changes, 1)
	noError(s.t, err)
	var want error
	if rejection != "" {
		want = kerr.InvalidRequest
	}
	if r := results[0]; !errors.Is(r.Err, want) || !strings.Contains(r.ErrMessage, rejection) {
		s.t.Fatalf("%v: got %v %q, want %v %q", settings, r.Err, r.ErrMessage, want, rejection)
	}
}

func (s brokerSettings) listeners() string {
	described, err := s.admin.DescribeBrokerConfigs(s.t.Context(), 1)
	noError(s.t, err)
	all := described[0].Configs
	return "listeners=" + all[slices.IndexFunc(all, func(c kadm.Config) bool { return c.Key == "listeners" })].MaybeValue()
}

// awaitServed waits until a new client of a listener is served, or is not.
func awaitServed(t *testing.T, address string, want bool, opts ...kgo.Opt) {
	t.Helper()
	site.Poll(t, "the expected outcome of a connection to "+address, func() bool {
		client, err := process.NewClient(append(opts, kgo.SeedBrokers(address))...)
		noError(t, err)
		defer client.Close()
		_, err = client.SeedBrokers()[0].Request(t.Context(), kmsg.NewPtrMetadataRequest())
		return (err == nil) == want
	})
}

// TestDynamicListeners adds, secures and removes listeners on one of three brokers.
//
// Dynamic settings: listeners, listener.security.protocol.map, ssl.client.auth, ssl.endpoint.identification.algorithm.
func TestDynamicListeners(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		ca := testcert.NewCA(t)
		file := saslEverywhere + peerSecretSetting(t) + "ssl.keystore.location=" + ca.Issue(t, "broker").File + "\nssl.truststore.location=" + ca.File
		nodes := tlsNodes(t, 3, file, file, file)
		tlsStart(t, nodes)
		n, certified := nodes[0], ca.Client(ca.Issue(t, "admin"))
		with, without := process.KafkaTLS(certified), process.KafkaTLS(ca.Client())
		client := n.client(t, certified, plainAdmin)
		createOrders(t, client)
		s := brokerSettings{t, kadm.NewClient(client)}
		const protocols = "listener.security.protocol.map=CLIENT:SASL_SSL,CONTROLLER:SASL_SSL,MUTUAL:SSL,LOGIN:SASL_PLAINTEXT"
		base, mutual, login := s.listeners(), cluster.FreeAddress(t), cluster.FreeAddress(t)
		both := base + ",MUTUAL://" + mutual + ",LOGIN://" + login
		_, port, _ := strings.Cut(mutual, ":")

		s.alter("no security protocol", both)
		s.alter("address already in use", protocols, base+",MUTUAL://"+nodes[1].Address())
		s.alter("both IPv4 and IPv6", protocols, base+",MUTUAL://0.0.0.0:"+port+",LOGIN://[::]:"+port)
		s.alter("no private key", protocols, both, "listener.name.mutual.ssl.keystore.location="+ca.File)
		s.alter("must not be HTTP", protocols+",HTTP:SSL", base+",HTTP://"+mutual)
		s.alter("is advertised", strings.Replace(base, n.Address(), mutual, 1))
		s.alter("controller listener", "listeners=CLIENT://"+n.Address())
		s.alter("protocol cannot be updated", strings.Replace(protocols, "CLIENT:SASL_SSL", "CLIENT:SSL", 1))
		s.alter("authenticate each other", "listener.name.controller.ssl.client.auth=none")
		s.alter("authenticate each other", "ssl.endpoint.identification.algorithm=")
		s.alter("ssl.engine.factory.class", "listener.name.client.ssl.engine.factory.class=com.example.Factory")

		s.alter("", protocols, both, "listener.name.mutual.ssl.endpoint.identification.algorithm=", "listener.name.login.plain.sasl.jaas.config="+
			`org.apache.kafka.common.security.plain.PlainLoginModule required user_new="`+loginPassword+`";`)
		n.awaitLog(t, "ssl.endpoint.identification.algorithm has no effect")
		awaitServed(t, mutual, true, without)
		awaitServed(t, n.Address(), true, without, plainAdmin)
		s.alter("protocol cannot be updated", strings.Replace(protocols, "MUTUAL:SSL", "MUTUAL:PLAINTEXT", 1))
		s.alter("", "listener.name.mutual.ssl.client.auth=required", "listener.name.client.ssl.client.auth=required")
		enforced := func() {
			awaitServed(t, mutual, true, with)
			awaitServed(t, mutual, false, without)
			awaitServed(t, n.Address(), false, without, plainAdmin)
			awaitServed(t, login, true, kgo.SASL(plainLogin("new")))
			awaitServed(t, login, false)
			produceOrder(t, client)
		}
		enforced()
		n.Kill()
		n.Restart()
		enforced()

		session := awaitLogin(t, login, plainLogin("new"), true)
		s.alter("", "listeners", "listener.name.client.ssl.client.auth")
		site.Poll(t, "the removed listener's connection to close", func() bool { return !session.served() })
		awaitServed(t, mutual, false, with)
		awaitServed(t, n.Address(), true, without, plainAdmin)

		s.alter("", both)
		awaitServed(t, mutual, true, with)
		n.Kill()
		occupied, err := process.Listen(login)
		noError(t, err)
		defer func() { _ = occupied.Close() }()
		n.Restart()
		n.awaitLog(t, "failed to open a listener")
		awaitServed(t, mutual, true, with)

		noError(t, occupied.Close())
		awaitServed(t, login, true, kgo.SASL(plainLogin("new")))
	})
}

func TestDynamicListenersKeepHTTPLogin(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		ca := testcert.NewCA(t)
		nodes := tlsNodes(t, 1, mutualTLS(ca, ca.Issue(t, "broker"))+"listener.name.client.ssl.client.auth=requested")
		tlsStart(t, nodes)
		s := brokerSettings{t, kadm.NewClient(nodes[0].client(t, ca.Client(ca.Issue(t, "admin"))))}
		s.alter("HTTP was started without a login", "listener.name.client.ssl.client.auth=required")
		s.alter("HTTPS accepts the client certificates", "listener.name.client.ssl.client.auth=none")
		s.alter("HTTP was started without a login", s.listeners()+",LOGIN://"+cluster.FreeAddress(t),
			"listener.security.protocol.map=CLIENT:SSL,CONTROLLER:SSL,LOGIN:SASL_SSL")
	})
}
