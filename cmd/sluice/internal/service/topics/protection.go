package topics

import (
	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/sluicelog/sluice/cmd/sluice/internal/service"
	"github.com/sluicelog/sluice/controller/config"
)

// requireUnprotected fails for a protected topic. The action is a past participle, such as "deleted".
//
// The controller rejects a deletion too. This check comes before a prompt, a dry run and the first of several steps.
func (d *Detail) requireUnprotected(action string) error {
	if !d.protected {
		return nil
	}
	return service.Codef(service.Denied, kerr.PolicyViolation,
		"topic %s cannot be %s, because it is protected; first set %s=false on it", d.Name, action, config.ProtectionKey)
}
