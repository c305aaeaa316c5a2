package console

import (
	"testing"

	"github.com/sluicelog/sluice/compat/rigs/bubble"
	"github.com/sluicelog/sluice/compat/rigs/site"
)

func TestMirrorPasswordNeedsTLSOrAChoiceInBubble(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		source := site.Start(t, 1, "listener.security.protocol.map=PLAINTEXT:SASL_PLAINTEXT", "sasl.enabled.mechanisms=PLAIN",
			`listener.name.plaintext.plain.sasl.jaas.config=org.apache.kafka.common.security.plain.PlainLoginModule required user_ada="secret";`)
		_, s := startSingle(t)
		create := func(fields ...string) document {
			return s.post("/mirrors/create", append(fields, "name=old", "mechanism=PLAIN", "user=ada", "password=secret")...)
		}

		local := "from=" + source.Brokers[0].Address()
		create(local).want(200, "Connected to")

		withRemote := local + ",192.0.2.7:9092"
		create(withRemote).want(400, "Send the password without TLS", "in clear text")
		create(withRemote, "clear_text=on").want(200, "Connected to").submit("password=secret").want(200, "Created mirror old")
	})
}
