package cli

import (
	"github.com/spf13/cobra"

	"github.com/sluicelog/sluice/controller/config"
)

// knownTopicKey refuses a topic key that is most likely misspelt. Names that look like nothing we
// know are left to the broker, which may be another's.
func knownTopicKey(name string) error {
	if _, ok := config.TopicKey(name); ok {
		return nil
	}
	if hint := suggest(name, keyNames(config.TopicKeys())); hint != "" {
		return usagef("unknown topic setting %q%s", name, hint)
	}
	return nil
}

// knownBrokerKey does the same for a broker's.
func knownBrokerKey(name string) error {
	if _, ok := config.BrokerKey(name); ok {
		return nil
	}
	if name == config.ReplicationPathKey { // Other topic settings pass, because earlier releases accepted them.
		return usagef("%s has no cluster default: set it with sluice topic alter", name)
	}
	if hint := suggest(name, keyNames(config.BrokerKeys())); hint != "" {
		return usagef("unknown broker setting %q%s", name, hint)
	}
	return nil
}

// keyNames lists the keys that people set.
func keyNames(keys []config.Key) []string {
	var out []string
	for _, k := range keys {
		if !k.Hidden || k.Ours || k.Name == "super.users" || k.Name == "allow.everyone.if.no.acl.found" {
			out = append(out, k.Name)
		}
	}
	return out
}

func completeTopicKeys(*cobra.Command, []string, string) ([]string, cobra.ShellCompDirective) {
	return keyNames(config.TopicKeys()),
		cobra.ShellCompDirectiveNoSpace | cobra.ShellCompDirectiveNoFileComp
}
