package mirror

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/sluicelog/sluice/controller/config"
	"github.com/sluicelog/sluice/controller/meta"
)

// keepProtected takes each setting that would delete more of a protected topic out of the wanted overrides, and returns
// their names. The controller would reject the whole change, and the source's other settings with it.
func keepProtected(layers *config.Layers, local map[string]string, link *meta.MirroredTopic, wanted map[string]string) []string {
	if link == nil || !layers.Protects(local) {
		return nil
	}

	current := layers.Topic(local)
	var kept []string
	for {
		next := make(map[string]string)
		maps.Copy(next, local)
		maps.DeleteFunc(next, func(name, _ string) bool { return slices.Contains(link.Copied, name) })
		maps.Copy(next, wanted)

		name := current.DeletesMore(layers.Topic(next))
		if name == "" || slices.Contains(kept, name) { // The controller decides what one setting cannot undo.
			return kept
		}
		kept = append(kept, name)

		if value, set := local[name]; set {
			wanted[name] = value
		} else {
			delete(wanted, name)
		}
	}
}

func protectedError(kept []string) error {
	return fmt.Errorf("settings that would delete more are not copied, because the topic has %[1]s: %[2]s; "+
		"remove them on the source, or set %[1]s=false on the topic here",
		config.ProtectionKey, strings.Join(kept, ", "))
}
