package config

import "fmt"

// LeaderRacksKey lists the racks in which a topic's leaders should be, the best first. The broker key is its default.
const LeaderRacksKey = "sluice.leader.racks"

// The limits keep the list cheap to search for every replica, and a health report short.
const (
	maxLeaderRacks = 16
	maxRackBytes   = 255
)

func rackList() Valid {
	text := fmt.Sprintf("at most %d racks of at most %d bytes", maxLeaderRacks, maxRackBytes)
	return Valid{Text: text, check: func(name, value string) error {
		racks := splitList(value)
		valid := len(racks) <= maxLeaderRacks
		for _, rack := range racks {
			valid = valid && len(rack) <= maxRackBytes
		}

		if !valid {
			return sentence("Configuration '" + name + "' must list " + text + ".")
		}
		return nil
	}}
}

// LeaderRacks returns the value of LeaderRacksKey for a topic with the given overrides. It ignores the feature level.
func (l *Layers) LeaderRacks(overrides map[string]string) []string {
	value, _ := l.TopicText(LeaderRacksKey, overrides)
	return splitList(value)
}
