package quotas

import (
	"strconv"
	"strings"

	"github.com/sluicelog/sluice/cmd/sluice/internal/wording"
	"github.com/sluicelog/sluice/cmd/sluice/ops"
	"github.com/sluicelog/sluice/controller/quota"
	"github.com/sluicelog/sluice/kafkaproto"
)

// Format returns a quota as a decimal without an exponent.
func Format(v float64) string { return strconv.FormatFloat(v, 'f', -1, 64) }

// ParseEntity returns the entity that arguments such as user=NAME and default-ip describe, and the other arguments.
func ParseEntity(args []string) (entity quota.Entity, rest []string, err error) {
	for _, arg := range args {
		key, value, named := strings.Cut(arg, "=")
		entityType, isDefault := strings.CutPrefix(key, "default-")
		switch part := entity.Part(entityType); {
		case part == nil || named == isDefault:
			rest = append(rest, arg)
		case part.IsSet():
			return entity, nil, ops.Errorf(ops.Invalid, "%s is given twice", entityType)
		case isDefault || value == "<default>": // as "quota list" prints it
			part.Default = true
		case strings.Contains(value, ","+quota.TypeClientID+"="):
			return entity, nil, ops.Errorf(ops.Invalid, "separate the user and the client id with a space")
		default:
			if err := entity.Add(entityType, &value); err != nil {
				return entity, nil, ops.Errorf(ops.Invalid, "%s", *kafkaproto.Message(err))
			}
		}
	}
	if entity.Check() != nil {
		return entity, nil, ops.Errorf(ops.Invalid, "give user=NAME, client-id=NAME, both, or ip=ADDRESS")
	}
	return entity, rest, nil
}

// ParseSettings validates arguments of the form QUOTA=VALUE. A byte rate may have a unit.
func ParseSettings(entity quota.Entity, args []string) (edits []Op, err error) {
	if len(args) == 0 {
		return nil, ops.Errorf(ops.Invalid, "give at least one QUOTA=VALUE")
	}
	for _, setting := range args {
		key, text, _ := strings.Cut(setting, "=")
		value, err := strconv.ParseFloat(text, 64)
		if err != nil && strings.HasSuffix(key, "_byte_rate") {
			var rate int64
			if rate, err = wording.ParseRate(text); err != nil {
				return nil, ops.Errorf(ops.Invalid, "%q is not QUOTA=NUMBER: %w", setting, err)
			}
			value = float64(rate)
		}
		if err != nil {
			return nil, ops.Errorf(ops.Invalid, "%q is not QUOTA=NUMBER", setting)
		}
		if err := new(quota.Limits).Set(entity, key, new(Format(value))); err != nil {
			return nil, ops.Errorf(ops.Invalid, "%s", *kafkaproto.Message(err))
		}
		edits = append(edits, Op{Key: key, Value: value})
	}
	return edits, nil
}
