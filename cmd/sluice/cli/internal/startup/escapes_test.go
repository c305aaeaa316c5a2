package startup

import (
	"testing"

	"github.com/sluicelog/sluice/controller/config"
)

func TestEscapesInVariables(t *testing.T) {
	const (
		jaas   = "listener.name.a.plain.sasl.jaas.config"
		module = "org.apache.kafka.common.security.plain.PlainLoginModule required "
	)
	for _, c := range []struct{ key, value, want string }{
		{key: jaas, value: module + "\\\n  user_a=\"x\" \\\n  user_b=\"y\";\n", want: module + "user_a=\"x\" user_b=\"y\";\n"},
		{key: jaas, value: module + "\\\r\n user_a=\"x\"\n user_b=\"y\";", want: module + "user_a=\"x\"\n user_b=\"y\";"},
		{key: jaas, value: module + `\ user_a="x";`, want: module + ` user_a="x";`},
		{key: jaas, value: module + `user_a="x\\y";`},
		{key: "super.users", value: "User:a;\\\n  User:b", want: "User:a;User:b"},
		{key: "ssl.keystore.key", value: `-----BEGIN KEY-----\nabc`, want: "-----BEGIN KEY-----\nabc"},
		{key: "ssl.key.password", value: `a\b\`},
		{key: "ssl.principal.mapping.rules", value: `RULE:^CN=(\w+)$/$1/`},
	} {
		r := newReading(Input{Layers: []config.Layer{{Name: Environment, Values: map[string]string{c.key: c.value}}}})
		r.translateEscapes(r.layers[0])
		if c.want == "" {
			c.want = c.value
		}
		if got := r.layers[0].Values[c.key]; got != c.want {
			t.Errorf("%q: got %q, want %q", c.value, got, c.want)
		}
	}
}
