package meta

import (
	"fmt"
	"reflect"
	"testing"

	"github.com/sluicelog/sluice/controller/config"
	"github.com/sluicelog/sluice/controller/internal/schema"
	"github.com/sluicelog/sluice/controller/internal/schema/schematest"
	"github.com/sluicelog/sluice/kafkaproto/feature"
)

func TestGoldenRecordFields(t *testing.T) {
	schematest.Pin(t, "records.txt", func(level feature.Level) []string {
		lines := schema.Fields("envelope", reflect.TypeFor[envelope](), level)
		lines = append(lines, schema.Fields("partition", reflect.TypeFor[partitionForm](), level)...)
		lines = append(lines, fmt.Sprint("replica states ", stateNames))
		for name, declared := range recordTypes {
			zero, err := declared.decode([]byte("{}"))
			if err != nil {
				t.Fatal(err)
			}
			if declared.levels[0] <= level {
				lines = append(lines, schema.Fields(name, reflect.TypeOf(zero), level)...)
			}
			for version, since := range declared.levels {
				if since <= level {
					lines = append(lines, fmt.Sprint(name, " version ", version))
				}
			}
		}
		return lines
	})
}

// storedWhileUnknown is a setting without effect that releases up to 0.10 store as an unknown name, so it needs no level.
const storedWhileUnknown = "replica.alter.log.dirs.io.max.bytes.per.second"

// TestGoldenSettings pins the settings that the metadata can store at each level.
func TestGoldenSettings(t *testing.T) {
	schematest.Pin(t, "settings.txt", func(level feature.Level) []string {
		var lines []string
		for _, key := range config.TopicKeys() {
			if feature.Level(key.FeatureLevel) <= level {
				lines = append(lines, fmt.Sprint("topic ", key.Name, " ", key.Type))
			}
		}
		for _, key := range config.GroupKeys() {
			if feature.Level(key.FeatureLevel) <= level {
				lines = append(lines, fmt.Sprint("group ", key.Name, " ", key.Type))
			}
		}
		for _, key := range config.BrokerKeys() {
			if !key.ReadOnly() && key.Name != storedWhileUnknown && feature.Level(key.FeatureLevel) <= level {
				lines = append(lines, fmt.Sprint("broker ", key.Name, " ", key.Type))
			}
		}
		return lines
	})
}
