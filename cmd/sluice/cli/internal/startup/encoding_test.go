package startup

import (
	"fmt"
	"strings"
	"testing"
)

func TestNonASCIIVariable(t *testing.T) {
	t.Chdir(t.TempDir())
	result, err := load(t, "", "KAFKA_DELEGATION_TOKEN_SECRET_KEY=geheimä KAFKA_BROKER_RACK=west")
	text := fmt.Sprint(result.Warnings)
	if err != nil || strings.Count(text, "Latin-1") != 1 || strings.Contains(text, "geheim") ||
		!strings.Contains(text, "delegation.token.secret.key has non-ASCII") {
		t.Errorf("%v: %s", err, text)
	}
}
