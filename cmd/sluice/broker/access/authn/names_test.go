package authn

import (
	"fmt"
	"strings"
	"testing"

	"github.com/sluicelog/sluice/controller/config"
)

func TestListenersWarnOfNames(t *testing.T) {
	for claims, want := range map[[2]string]string{
		{"oid", "oid"}: "", {"oid", "sub"}: "but oid on another listener", {"email", "email"}: "can edit", {"upn", "upn"}: "can edit",
	} {
		static, _, err := config.NewStatic(config.Layer{Name: "test", Values: map[string]string{
			"listeners": "A://127.0.0.1:1,B://127.0.0.1:2", "listener.security.protocol.map": "A:SASL_PLAINTEXT,B:SASL_PLAINTEXT",
			"sasl.enabled.mechanisms": OAuthBearer, "sasl.oauthbearer.jwks.endpoint.url": "file:///keys",
			"sasl.oauthbearer.expected.issuer": "issuer", "sasl.oauthbearer.expected.audience": "kafka",
			nameClaimKey: claims[0], "listener.name.b." + nameClaimKey: claims[1],
		}})
		check(t, err)
		warnings, err := Check(static)
		check(t, err)
		if text := fmt.Sprint(warnings); strings.Contains(text, nameClaimKey) != (want != "") || !strings.Contains(text, want) {
			t.Errorf("%s: got %s, want %q", claims, text, want)
		}
	}
}
