package api

import (
	"log/slog"
	"maps"
	"slices"
	"strconv"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicelog/sluice/cmd/sluice/internal/loggers"
	"github.com/sluicelog/sluice/controller/config"
	"github.com/sluicelog/sluice/controller/meta"
	"github.com/sluicelog/sluice/kafkaproto"
)

func (b *Broker) loggerLevels(broker string) (map[string]string, error) {
	if broker != strconv.Itoa(int(b.NodeID)) {
		return nil, kafkaproto.Faultf(kerr.InvalidRequest, "Unexpected broker id, expected %d but received %.80q", b.NodeID, broker)
	}
	return b.Loggers.All(), nil
}

func (b *Broker) describeLoggers(broker string) (entries []config.Entry, err error) {
	levels, err := b.loggerLevels(broker)
	for _, name := range slices.Sorted(maps.Keys(levels)) {
		entries = append(entries, config.Entry{Name: name, Value: new(levels[name]), Source: config.Source(kmsg.ConfigSourceDynamicBrokerLoggerConfig)})
	}
	return entries, err
}

// alterLoggers removes the logger resources from an incremental command and applies them. It needs no controller, so
// that an operator can debug a cluster without a quorum.
func (b *Broker) alterLoggers(cmd *meta.AlterConfigs) (results []meta.AlteredResource) {
	cmd.Resources = slices.DeleteFunc(cmd.Resources, func(res meta.AlterResource) bool {
		if cmd.Replace || kmsg.ConfigResourceType(res.Type) != kmsg.ConfigResourceTypeBrokerLogger {
			return false
		}
		changes, err := b.levelChanges(res)
		if !cmd.ValidateOnly {
			for name, level := range changes {
				b.Loggers.Set(name, level)
			}
		}
		results = append(results, meta.AlteredResource{Type: res.Type, Name: res.Name, Err: err})
		return true
	})
	return results
}

func (b *Broker) levelChanges(res meta.AlterResource) (map[string]*slog.Level, error) {
	current, err := b.loggerLevels(res.Name)
	if err != nil {
		return nil, err
	}
	changes := map[string]*slog.Level{}
	for _, op := range res.Ops {
		level, valid := loggers.ParseLevel(unnull(op.Value))
		switch _, repeated := changes[op.Name]; {
		case repeated:
			return nil, kafkaproto.Faultf(kerr.InvalidRequest, "Error due to duplicate config keys")
		case op.Op != meta.OpSet && op.Op != meta.OpDelete:
			return nil, kafkaproto.Faultf(kerr.InvalidRequest, "Loggers support only SET and DELETE")
		case current[op.Name] == "":
			return nil, kafkaproto.Faultf(kerr.InvalidConfig, "Logger %.80q does not exist", op.Name)
		case op.Op == meta.OpDelete && op.Name == loggers.Root:
			return nil, kafkaproto.Faultf(kerr.InvalidRequest, "The level of the root logger cannot be removed")
		case op.Op == meta.OpDelete:
			changes[op.Name] = nil
		case !valid:
			return nil, kafkaproto.Faultf(kerr.InvalidConfig, "The level of %s must be TRACE, DEBUG, INFO, WARN, ERROR or FATAL", op.Name)
		default:
			changes[op.Name] = &level
		}
	}
	return changes, nil
}
