package meta

import "github.com/sluicelog/sluice/controller/config"

// MayCompact reports whether the settings of any broker compact a topic. It is true if the topic inherits a default that
// the metadata does not know.
func (i *Image) MayCompact(t *Topic) bool {
	if _, set := t.Config["cleanup.policy"]; set {
		return config.NewLayers(new(config.Static), nil, nil).Topic(t.Config).Compact
	}

	brokers := i.Brokers()
	for _, n := range brokers {
		if n.Defaults == nil {
			return true
		}

		layers := config.NewLayers(n.Defaults.Static(), i.BrokerConfig(""), i.BrokerConfig(nodeName(n.ID)))
		if layers.Topic(t.Config).Compact {
			return true
		}
	}
	return len(brokers) == 0
}
