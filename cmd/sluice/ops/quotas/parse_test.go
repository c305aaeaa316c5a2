package quotas

import (
	"cmp"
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
		var ops []Op
		entity, rest, err := ParseEntity(strings.Fields(line))
		if err == nil {
			ops, err = ParseSettings(entity, rest)
			err = cmp.Or(CheckNames(entity), err)
		}
		if err != nil && !strings.Contains(err.Error(), want) || err == nil && entity.String()+" "+Format(ops[0].Value) != want {
			t.Errorf("%s: got %s, %v, %v; want %s", line, entity, ops, err, want)
		}
	}
}

// FuzzArguments checks that accepted arguments describe a valid change that prints on one line.
func FuzzArguments(f *testing.F) {
	f.Add("user=a\nb", "producer_byte_rate=1MiB")
	f.Add("default-ip", "connection_creation_rate=1e400")
	f.Fuzz(func(t *testing.T, first, second string) {
		entity, rest, err := ParseEntity([]string{first, second})
		if err != nil {
			return
		}
		ops, err := ParseSettings(entity, rest)
		if strings.ContainsAny(entity.String(), "\n\x1b") || err == nil && (len(ops) != 1 || ops[0].Value <= 0) {
			t.Fatalf("accepted %q with %v", entity, ops)
		}
	})
}
