package cli

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"math"
	"slices"
	"strconv"
	"strings"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicelog/sluice/cmd/sluice/internal/retry"
	"github.com/sluicelog/sluice/controller/quota"
	"github.com/sluicelog/sluice/kafkaproto"
)

type quotaOp = kmsg.AlterClientQuotasRequestEntryOp

var byteRateUnits = map[string]float64{"KiB": 1 << 10, "MiB": 1 << 20, "GiB": 1 << 30, "kB": 1e3, "KB": 1e3, "MB": 1e6, "GB": 1e9}

func (e *env) quotaSetCommand() *cobra.Command {
	return &cobra.Command{
		Use:   "set ENTITY... QUOTA=VALUE...",
		Short: "Set quotas",
		Long: `Users and client ids:
  producer_byte_rate        bytes per second, such as 1048576 or 1MiB
  consumer_byte_rate        bytes per second
  request_percentage        request handling time, in percent of one core
  controller_mutation_rate  partitions created or deleted per second
IP addresses:
  connection_creation_rate  new connections per second`,
		Example: `  sluice quota set user=alice producer_byte_rate=10MiB consumer_byte_rate=20MiB
  sluice quota set default-user request_percentage=50
  sluice quota set default-ip connection_creation_rate=100`,
		Args: e.minArgs(2, "an entity and QUOTA=VALUE"),
		RunE: func(_ *cobra.Command, args []string) error {
			entity, settings, err := parseQuotaEntity(args)
			if err != nil {
				return err
			}
			ops, err := parseQuotaSettings(entity, settings)
			if err != nil {
				return err
			}
			return e.admin(func(_ context.Context, c *client) error { return e.alterQuotas(c, entity, ops) })
		},
	}
}

func (e *env) quotaDeleteCommand() *cobra.Command {
	var yes, dryRun bool
	cmd := &cobra.Command{
		Use:     "delete ENTITY... [QUOTA...]",
		Aliases: []string{"rm"},
		Short:   "Delete some or all quotas of an entity",
		Example: `  sluice quota delete user=alice              # prompts for confirmation
  sluice quota delete user=alice producer_byte_rate --yes
  sluice quota delete default-ip --dry-run    # preview only`,
		Args: e.minArgs(1, "an entity"),
		RunE: func(_ *cobra.Command, args []string) error {
			entity, keys, err := parseQuotaEntity(args)
			if err != nil {
				return err
			}
			return e.admin(func(ctx context.Context, c *client) error {
				rules, err := describeQuotas(ctx, c)
				if err != nil {
					return err
				}
				rule := rules.Quota(entity)
				if rule == nil {
					return failf(exitNotFound, "%s has no quotas", entity)
				}
				values := rule.Limits.Values()
				if len(keys) == 0 {
					keys = slices.Sorted(maps.Keys(values))
				}
				var ops []quotaOp
				var what []string
				for _, key := range keys {
					if values[key] == "" {
						return failf(exitNotFound, "%s has no quota %q", entity, key)
					}
					ops, what = append(ops, quotaOp{Key: key, Remove: true}), append(what, fmt.Sprintf("%s: %s=%s", entity, key, values[key]))
				}
				if ok, err := e.confirm("delete quota", what, yes, dryRun); !ok {
					return err
				}
				return e.alterQuotas(c, entity, ops)
			})
		},
	}
	cmd.Flags().BoolVarP(&yes, "yes", "y", false, "skip the confirmation prompt")
	cmd.Flags().BoolVar(&dryRun, "dry-run", false, "show the effect without changing anything")
	return cmd
}

// parseQuotaEntity returns the entity that arguments such as user=NAME and default-ip describe, and the other arguments.
func parseQuotaEntity(args []string) (entity quota.Entity, rest []string, err error) {
	for _, arg := range args {
		key, value, named := strings.Cut(arg, "=")
		entityType, isDefault := strings.CutPrefix(key, "default-")
		switch part := entity.Part(entityType); {
		case part == nil || named == isDefault:
			rest = append(rest, arg)
		case part.IsSet():
			return entity, nil, usagef("%s is given twice", entityType)
		case isDefault || value == "<default>": // as "quota list" prints it
			part.Default = true
		case entityType == quota.TypeUser && strings.HasPrefix(value, "User:"):
			return entity, nil, usagef("give the user name without the prefix \"User:\"")
		case strings.Contains(value, ","+quota.TypeClientID+"="):
			return entity, nil, usagef("separate the user and the client id with a space")
		default:
			if err := entity.Add(entityType, &value); err != nil {
				return entity, nil, usagef("%s", *kafkaproto.Message(err))
			}
		}
	}
	if entity.Check() != nil {
		return entity, nil, usagef("give user=NAME, client-id=NAME, both, or ip=ADDRESS; see \"sluice quota --help\"")
	}
	return entity, rest, nil
}

func parseQuotaSettings(entity quota.Entity, settings []string) (ops []quotaOp, err error) {
	if len(settings) == 0 {
		return nil, usagef("give at least one QUOTA=VALUE")
	}
	for _, setting := range settings {
		key, text, _ := strings.Cut(setting, "=")
		scale, digits := 1.0, strings.TrimRight(text, "kKMGiB")
		if unit, ok := byteRateUnits[text[len(digits):]]; ok && strings.HasSuffix(key, "_byte_rate") {
			text, scale = digits, unit
		}
		value, err := strconv.ParseFloat(text, 64)
		if err != nil {
			return nil, usagef("%q is not QUOTA=NUMBER; see \"sluice quota set --help\"", setting)
		}
		if scale > 1 {
			value = math.Round(value * scale)
		}
		if err := new(quota.Limits).Set(entity, key, new(quotaValue(value))); err != nil {
			return nil, usagef("%s; see \"sluice quota set --help\"", *kafkaproto.Message(err))
		}
		ops = append(ops, quotaOp{Key: key, Value: value})
	}
	return ops, nil
}

func (e *env) alterQuotas(c *client, entity quota.Entity, ops []quotaOp) error {
	entry := kmsg.AlterClientQuotasRequestEntry{Ops: ops}
	for entityType, name := range entity.Parts() {
		entry.Entity = append(entry.Entity, kmsg.AlterClientQuotasRequestEntryEntity{Type: entityType, Name: name})
	}
	ctx, cancel := context.WithTimeout(e.ctx, e.timeout)
	defer cancel()
	var message string
	err := retry.Do(ctx, func() error {
		resp, err := askController(ctx, c, &kmsg.AlterClientQuotasRequest{Entries: []kmsg.AlterClientQuotasRequestEntry{entry}})
		if err != nil {
			return err
		}
		results := resp.(*kmsg.AlterClientQuotasResponse).Entries
		if len(results) != 1 {
			return fmt.Errorf("the broker returned %d results", len(results))
		}
		message = *cmp.Or(results[0].ErrorMessage, new(""))
		return kerr.ErrorForCode(results[0].ErrorCode)
	})
	if err != nil {
		return kafkaf("alter the quotas of "+entity.String(), err, message)
	}
	e.say("updated the quotas of %s", entity)
	return nil
}
