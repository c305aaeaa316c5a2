package api

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	samples "github.com/sluicelog/sluice/cmd/sluice/internal/ext/activity"
	"github.com/sluicelog/sluice/controller/config"
)

var settingKeys = map[kmsg.ConfigResourceType]func(string) (*config.Key, bool){
	kmsg.ConfigResourceTypeTopic: config.TopicKey, kmsg.ConfigResourceTypeGroupConfig: config.GroupKey, kmsg.ConfigResourceTypeBroker: config.BrokerKey,
}

// changedSetting audits the change of a setting, and records an accepted one that has no effect. Kafka's responses have no
// field for a warning.
func (r *Request) changedSetting(of describedResource, code int16, op kmsg.IncrementalAlterConfigOp, name string, value *string) {
	if r.audited() || name == config.ProtectionKey { // Even a broker without security records who lifted a protection.
		r.recordConfigChange(of, code, op.String()+" "+auditedSetting(of.kind, name, value))
	}
	sets := op == kmsg.IncrementalAlterConfigOpSet || op == kmsg.IncrementalAlterConfigOpAppend
	if find := settingKeys[of.kind]; find != nil && sets && code == 0 && value != nil {
		if key, known := find(name); known && key.Inert && *value != key.Default {
			r.broker.decide(r.subject(samples.SettingIgnored, key.Name, configResource(of.kind, of.name)),
				"the setting has no effect in Sluice", "see: sluice config explain "+key.Name)
		}
	}
}
