package authn

import (
	"encoding/base64"
	"errors"
	"fmt"
	"regexp"
	"strconv"
	"strings"

	"github.com/sluicelog/sluice/cmd/sluice/internal/scramkey"
	"github.com/sluicelog/sluice/controller/meta"
)

var (
	bootstrapStart = regexp.MustCompile(`^(SCRAM-SHA-(?:256|512))=\[`)
	bootstrapField = regexp.MustCompile(`^\s*(name|password|iterations|salt|saltedpassword)=(?:"([^"]*)"|([^,\]]*))([,\]])`)

	errBootstrapSyntax = errors.New("expected SCRAM-SHA-256=[name=NAME,password=PASSWORD] or the same for SCRAM-SHA-512; " +
		"put a value that contains ',' or ']' in double quotes")
)

// parseBootstrap parses a list of credentials in the syntax of kafka-storage.sh --add-scram.
func parseBootstrap(text string) ([]meta.ScramCredential, error) {
	var all []meta.ScramCredential
	firsts := make(map[[2]string]int) // by user and password
	for {
		if text = strings.TrimLeft(text, ", \t\r\n"); text == "" {
			return all, nil
		}
		start := bootstrapStart.FindStringSubmatch(text)
		if start == nil {
			return nil, errBootstrapSyntax
		}
		text = text[len(start[0]):]
		fields := make(map[string]string)
		for closed := false; !closed; {
			m := bootstrapField.FindStringSubmatch(text)
			if m == nil {
				return nil, errBootstrapSyntax
			}
			fields[m[1]], closed, text = m[2]+m[3], m[4] == "]", text[len(m[0]):]
		}
		mechanism, _ := scramkey.Mechanism(start[1])
		credential, err := bootstrapCredential(mechanism, fields)
		if err != nil {
			return nil, fmt.Errorf("credential %d: %w", len(all)+1, err)
		}

		key := [2]string{credential.User, fields["password"]}
		if first, seen := firsts[key]; seen && key[1] != "" && all[first].Mechanism != mechanism {
			all[first].Origin = meta.ScramPaired
			credential.Origin = meta.ScramPaired
		}
		firsts[key] = len(all)
		all = append(all, credential)
	}
}

func bootstrapCredential(mechanism meta.ScramMechanism, fields map[string]string) (meta.ScramCredential, error) {
	c := meta.ScramCredential{User: fields["name"], Mechanism: mechanism, Iterations: meta.MinScramIterations, Salt: scramkey.NewSalt()}
	if text, ok := fields["iterations"]; ok {
		n, err := strconv.ParseInt(text, 10, 32)
		if err != nil || n < meta.MinScramIterations || n > meta.MaxScramIterations {
			return c, fmt.Errorf("iterations must be %d to %d", meta.MinScramIterations, meta.MaxScramIterations)
		}
		c.Iterations = int32(n)
	}
	var salted []byte
	var err error
	if text, ok := fields["salt"]; ok {
		if c.Salt, err = base64.StdEncoding.DecodeString(text); err != nil {
			return c, fmt.Errorf("salt: %w", err)
		}
	}
	switch password, encoded := fields["password"], fields["saltedpassword"]; {
	case password != "" && encoded == "":
		salted, err = scramkey.SaltPassword(c, password)
	case password == "" && encoded != "" && fields["salt"] != "":
		salted, err = base64.StdEncoding.DecodeString(encoded)
	default:
		err = errors.New("set either password, or salt and saltedpassword")
	}
	if err != nil {
		return c, err
	}
	c = WithKeys(c, salted)
	return c, c.Check()
}
