package cli

import (
	"strings"
	"testing"
)

func TestQuotaArguments(t *testing.T) {
	for line, want := range map[string]string{
		"user=a producer_byte_rate=1.5KiB":                    "user=a 1536",
		"request_percentage=.5 default-client-id user=CN=a,O": `user="CN=a,O",client-id=<default> 0.5`,
		"ip=::ffff:127.0.0.1 connection_creation_rate=2":      "ip=127.0.0.1 2",
		"user=<default> consumer_byte_rate=1.1MB":             "user=<default> 1100000",

		"user=a user=b":                  "twice",
		"user=User:a":                    "without the prefix",
		"user=a,client-id=b":             "with a space",
		"user=a default-ip":              "give user=NAME",
		"user=a client-id=b":             "at least one",
		"ip=host":                        "not an IP address",
		"user=a producer_byte_rate=NaN":  "finite",
		"user=a request_percentage=1MiB": "not QUOTA=NUMBER",
		"user=a typo=1":                  "not a quota",
	} {
		var ops []quotaOp
		entity, rest, err := parseQuotaEntity(strings.Fields(line))
		if err == nil {
			ops, err = parseQuotaSettings(entity, rest)
		}
		if err != nil && !strings.Contains(err.Error(), want) || err == nil && entity.String()+" "+quotaValue(ops[0].Value) != want {
			t.Errorf("%s: got %s, %v, %v; want %s", line, entity, ops, err, want)
		}
	}
}
