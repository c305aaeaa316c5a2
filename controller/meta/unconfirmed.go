package meta

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/sluicelog/sluice/controller/config"
	"github.com/sluicelog/sluice/kafkaproto"
)

// SettingsUnconfirmed reports whether the image has the mark of UnconfirmedRecords.
func (i *Image) SettingsUnconfirmed() bool {
	defaults := i.brokers[""]
	return defaults != nil && defaults.values[config.UnconfirmedKey] == "true"
}

// UnconfirmedRecords returns the records that suspend deletion by settings, because a change of one may have been lost.
// Every release stores a broker setting that it does not know, so they need no feature level.
func (i *Image) UnconfirmedRecords() []Record {
	if i.SettingsUnconfirmed() {
		return nil
	}
	old := cmp.Or(i.brokers[""], new(brokerConfig))
	return []Record{brokerConfigRecord{Version: old.version + 1, Set: map[string]string{config.UnconfirmedKey: "true"}}}
}

// DescribeChanges returns one line for each of the records that follow the image, or "" if a record is no change by a
// user. Records may be missing in between. The lines contain no secrets.
func (i *Image) DescribeChanges(records []Record) []string {
	created := make(map[id]string)
	topic := func(of id) string {
		if t := i.TopicByID(kafkaproto.TopicID(of)); t != nil {
			return t.Name
		}
		return cmp.Or(created[of], "with id "+kafkaproto.TopicID(of).String())
	}
	lines := make([]string, len(records))
	for n, r := range records {
		switch r := r.(type) {
		case topicRecord:
			created[r.ID] = r.Name
			lines[n] = "create topic " + r.Name + settingsText(r.Config, nil, config.TopicKey)
		case viewRecord:
			created[r.ID] = r.Name
			lines[n] = "create view " + r.Name + settingsText(r.Config, nil, config.TopicKey)
		case topicConfigRecord:
			lines[n] = "alter topic " + topic(r.ID) + settingsText(r.Set, r.Delete, config.TopicKey)
		case partitionsRecord:
			lines[n] = fmt.Sprintf("extend topic %s to %d partitions", topic(r.ID), int(r.First)+len(r.Partitions))
		default:
			lines[n] = describeChange(r)
		}
	}
	return lines
}

// describeChange is DescribeChanges for a record that names no topic id.
func describeChange(r Record) string {
	switch r := r.(type) {
	case brokerConfigRecord:
		return "alter broker " + cmp.Or(r.Broker, "defaults") + settingsText(r.Set, r.Delete, config.BrokerKey)
	case groupConfigRecord:
		return "replace the settings of group " + r.Group + settingsText(r.Config, nil, config.GroupKey)
	case quotaRecord:
		return "change the quotas of " + r.Entity.String()
	case clientMetricsRecord:
		return "change the client metrics subscription " + r.Name
	case aclRecord:
		return "add ACL " + r.String()
	case removeACLRecord:
		return "remove ACL " + r.String()
	case scramRecord:
		return "set a password of user " + r.User
	case removeScramRecord:
		return "remove a password of user " + r.User
	case removeTokenRecord:
		return "remove delegation token " + r.ID
	case mirrorRecord:
		return "change mirror " + r.Name
	case removeMirrorRecord:
		return "remove mirror " + r.Name
	case schemasRecord:
		return "change the schema registry"
	case featureRecord:
		return "change the level of feature " + r.Name
	}
	return ""
}

// settingsText hides the values of passwords and of unknown keys, as DescribeConfigs does.
func settingsText(set map[string]string, unset []string, lookup func(string) (*config.Key, bool)) string {
	var parts []string
	for _, name := range slices.Sorted(maps.Keys(set)) {
		value := "(hidden)"
		if key, ok := lookup(name); ok && key.Type != config.Password {
			value = set[name]
		}
		parts = append(parts, name+"="+value)
	}
	for _, name := range unset {
		parts = append(parts, "unset "+name)
	}
	if len(parts) == 0 {
		return ""
	}
	return ": " + strings.Join(parts, ", ")
}
