package api

import (
	"slices"

	"github.com/sluicelog/sluice/controller/config"
)

// unappliedKey is not a setting. It is described only to a client that names it.
const unappliedKey = "sluice.apply.failures"

// withUnapplied completes a broker's settings with the declared resources that it has failed to apply.
func (b *Broker) withUnapplied(entries []config.Entry, asked []string, resource string) []config.Entry {
	if b.Unapplied == nil || resource == "" || !slices.Contains(asked, unappliedKey) {
		return entries
	}
	return append(entries, config.Entry{Name: unappliedKey, Value: new(b.Unapplied()), ReadOnly: true, Source: config.SourceDefault, Type: config.String})
}
