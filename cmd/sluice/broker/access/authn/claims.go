package authn

import (
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	strictjson "github.com/go-jose/go-jose/v4/json"
	"github.com/go-jose/go-jose/v4/jwt"
)

// maxNumericDate is the end of the year 9999, in seconds. Larger values would overflow a time.
const maxNumericDate = 253402300799

// claims are the registered claims of a token. A missing time is zero.
type claims struct {
	all                         map[string]json.RawMessage
	issuer                      string
	audience                    jwt.Audience
	expiry, issuedAt, notBefore time.Time
}

// has reports whether a claim is a string with a value.
func (c claims) has(claim, value string) bool {
	var got string
	return json.Unmarshal(c.all[claim], &got) == nil && got == value
}

// parseClaims reads each claim by its exact name (RFC 7519, section 7.3), and rejects a name that occurs twice. If lenient,
// it also accepts duplicates, a time in a string, and a missing claim's name in another case.
func parseClaims(payload []byte, lenient bool) (c claims, err error) {
	unmarshal := strictjson.Unmarshal
	if lenient {
		unmarshal = json.Unmarshal
	}
	if unmarshal(payload, &c.all) != nil {
		return c, errors.New("the token's payload is not a JSON object with distinct names")
	}
	read := func(name string, into any) {
		raw := c.all[name]
		if raw == nil && lenient {
			for _, other := range slices.Sorted(maps.Keys(c.all)) {
				if strings.EqualFold(other, name) {
					raw = c.all[other]
				}
			}
		}
		if raw != nil && string(raw) != "null" && json.Unmarshal(raw, into) != nil {
			err = fmt.Errorf("the token's %s claim has the wrong type", name)
		}
	}
	date := func(name string) time.Time {
		var seconds *float64
		if lenient {
			var number json.Number // also accepts a string
			if read(name, &number); number != "" {
				value, _ := number.Float64() // An overflow gives an infinity, which is clamped.
				seconds = &value
			}
		} else {
			read(name, &seconds)
		}
		if seconds == nil {
			return time.Time{}
		}
		if *seconds < 0 && name != "nbf" && !lenient {
			err = fmt.Errorf("the token's %s claim is negative", name)
		}
		return time.Unix(int64(min(max(*seconds, 0), maxNumericDate)), 0)
	}
	read("iss", &c.issuer)
	read("aud", &c.audience)
	c.expiry, c.issuedAt, c.notBefore = date("exp"), date("iat"), date("nbf")
	return c, err
}
