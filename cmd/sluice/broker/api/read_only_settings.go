package api

import (
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicelog/sluice/controller/acl"
	"github.com/sluicelog/sluice/controller/config"
)

// readOnlySettings returns the settings that explain the rejection of a change to a broker's configuration. The names come
// from the registry of settings, so they quote nothing of the request.
func (r *Request) readOnlySettings(rejected acl.Resource, err *kerr.Error) (names []string) {
	if err != kerr.InvalidRequest || rejected != (acl.Resource{}) {
		return nil
	}
	add := func(kind kmsg.ConfigResourceType, name string) {
		key, known := config.BrokerKey(name)
		if kind == kmsg.ConfigResourceTypeBroker && known && key.Update == config.AtStart && !slices.Contains(names, key.Name) {
			names = append(names, key.Name)
		}
	}

	switch req := r.Body.(type) {
	case *kmsg.AlterConfigsRequest:
		for _, row := range req.Resources {
			for _, c := range row.Configs {
				add(row.ResourceType, c.Name)
			}
		}
	case *kmsg.IncrementalAlterConfigsRequest:
		for _, row := range req.Resources {
			for _, c := range row.Configs {
				add(row.ResourceType, c.Name)
			}
		}
	}
	return names
}
