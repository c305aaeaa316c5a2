package kafkatools

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/sluicelog/sluice/cmd/sluice/internal/scramkey"
	"github.com/sluicelog/sluice/cmd/sluice/ops"
	"github.com/sluicelog/sluice/cmd/sluice/ops/access"
	"github.com/sluicelog/sluice/controller/meta"
)

// scramSetting parses the value of a SCRAM mechanism in --add-config. As in Kafka, the password comes last, and may have commas.
func scramSetting(mechanism, text string) (credential access.Credential, password string, err error) {
	credential = access.Credential{Mechanism: mechanism, Iterations: meta.MinScramIterations}
	if rest, ok := strings.CutPrefix(text, "iterations="); ok {
		var number string
		number, text, _ = strings.Cut(rest, ",")
		n, err := strconv.ParseInt(number, 10, 32)
		if err != nil {
			return credential, "", usagef("invalid iterations for %s", mechanism)
		}
		if n != -1 {
			credential.Iterations = int32(n)
		}
	}

	password, ok := strings.CutPrefix(text, "password=")
	if !ok {
		return credential, "", usagef("expected %s=[iterations=N,password=PASSWORD]", mechanism)
	}
	return credential, password, access.CheckPassword(password)
}

func (c *call) alterUser(e entity, added map[string]string, deleted []string) error {
	for _, key := range slices.Concat(slices.Collect(maps.Keys(added)), deleted) {
		if _, known := scramkey.Mechanism(key); !known {
			return errQuotas()
		}
	}

	passwords := map[access.Credential]string{}
	for mechanism, text := range added {
		credential, password, err := scramSetting(mechanism, text)
		if err != nil {
			return err
		}
		passwords[credential] = password
	}
	removed := access.User{Name: e.name}
	for _, mechanism := range deleted {
		removed.Credentials = append(removed.Credentials, access.Credential{Mechanism: mechanism})
	}

	return c.admin(func(ctx context.Context, cl *ops.Client) error {
		for credential, password := range passwords {
			if err := access.SetCredential(ctx, cl, e.name, credential, password); err != nil {
				return err
			}
		}
		err := access.DeleteUser(ctx, cl, removed)
		endedByAddition := len(passwords) > 0 && errors.Is(err, kerr.ResourceNotFound) // The two were a pair.
		if err != nil && !endedByAddition {
			return err
		}

		c.Printf("Completed updating config for %s.\n", e)
		return nil
	})
}

func (c *call) describeUsers(ctx context.Context, cl *ops.Client, e entity) error {
	var names []string
	if e.name != "" {
		names = []string{e.name}
	}

	users, err := access.Users(ctx, cl, names...)
	for _, u := range users {
		var items []string
		for _, credential := range u.Credentials {
			items = append(items, fmt.Sprintf("%s=iterations=%d", credential.Mechanism, credential.Iterations))
		}
		c.Printf("SCRAM credential configs for user-principal '%s' are %s\n", u.Name, strings.Join(items, ", "))
	}
	return err
}
