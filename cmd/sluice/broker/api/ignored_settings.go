package api

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"

	samples "github.com/sluicelog/sluice/cmd/sluice/calls/activity"
	"github.com/sluicelog/sluice/controller/acl"
	"github.com/sluicelog/sluice/controller/config"
	"github.com/sluicelog/sluice/controller/removal"
)

// maxSuggestions bounds the names of one resource that are compared with all keys.
const maxSuggestions = 200

var settingKeys = map[kmsg.ConfigResourceType]func(string) (*config.Key, bool){
	kmsg.ConfigResourceTypeTopic: config.TopicKey, kmsg.ConfigResourceTypeGroupConfig: config.GroupKey, kmsg.ConfigResourceTypeBroker: config.BrokerKey,
}

// changedSetting audits the change of a setting, and records an accepted one that has no effect. Kafka's responses have no
// field for a warning. index is the setting's position in its resource.
func (r *Request) changedSetting(of describedResource, code int16, index int, op kmsg.IncrementalAlterConfigOp, name string, value *string) {
	if op == kmsg.IncrementalAlterConfigOpDelete && value != nil && *value == removal.Confirmed {
		value = nil
	}
	if r.audited() || name == config.ProtectionKey { // Even a broker without security records who lifted a protection.
		r.recordConfigChange(of, code, op.String()+" "+auditedSetting(of.kind, name, value))
	}
	sets := op == kmsg.IncrementalAlterConfigOpSet || op == kmsg.IncrementalAlterConfigOpAppend
	if find := settingKeys[of.kind]; find != nil && sets && code == 0 && value != nil {
		switch key, known := find(name); {
		case !known:
			r.unknownSetting(of, name, index < maxSuggestions)
		case key.Inert && *value != key.Default:
			r.broker.decide(r.subject(samples.SettingIgnored, key.Name, configResource(of.kind, of.name)),
				"the setting has no effect in Sluice", "see: sluice config explain "+key.Name)
		}
	}
}

// unknownSetting records a key that was stored although no broker reads it. Kafka accepts such keys for its plugins.
func (r *Request) unknownSetting(of describedResource, name string, suggest bool) {
	remedy := "remove it with: sluice config set broker [ID] --unset KEY"
	if suggest {
		if best := config.NearestBrokerKey(name); best != "" {
			remedy = "did you mean " + best + "?"
		}
	}

	subject := r.subject(samples.SettingIgnored, settingCode(name), configResource(of.kind, of.name))
	r.broker.decide(subject, "the key is unknown, so it has no effect", remedy)
}

// settingCode returns a copy of bounded length of a user's key.
func settingCode(name string) string { return fmt.Sprintf("%.200s", name) }

// ReportIgnoredSetting logs a setting of this broker that does not apply, and lists it with the decisions.
func (b *Broker) ReportIgnoredSetting(w config.Warning) {
	b.Log.Warn(samples.SettingIgnored.Title(), "code", settingCode(w.Key), "reason", w.Text)
	b.ListIgnoredSetting(w)
}

// ListIgnoredSetting is ReportIgnoredSetting for a warning that was already logged.
func (b *Broker) ListIgnoredSetting(w config.Warning) {
	reason, remedy, _ := strings.Cut(w.Text, "; ")
	subject := samples.Subject{Kind: samples.SettingIgnored, Code: settingCode(cmp.Or(w.Key, reason))}
	b.decisions.Add(samples.Decision{Subject: subject, Reason: reason, Remedy: remedy}, b.Clock)
}

// withoutHiddenSettings removes the decisions of ListIgnoredSetting, which quote values, unless the client may read those.
func (r *Request) withoutHiddenSettings(all []samples.Decision) []samples.Decision {
	if r.permits(acl.DescribeConfigs, acl.Cluster()) {
		return all
	}
	return slices.DeleteFunc(all, func(d samples.Decision) bool { return d.Kind == samples.SettingIgnored && d.Resource == "" })
}
