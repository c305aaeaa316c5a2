package share

import (
	"github.com/sluicelog/sluice/controller/config"
	"github.com/sluicelog/sluice/controller/meta"
	"github.com/sluicelog/sluice/controller/share/internal/source"
)

// This file decides which records wait for the operator, because the group's settings have no safe place for them (Q7).
//
// For example, acked retention lists a group that has no dead-letter topic, and a worker rejects offset 5. Archiving it would
// delete the only copy, so it stays pending and holds the retention back. Later records are still delivered. It gets its
// dead letter once the group has copies, or is archived once the group turns them off.

// keepsFailed reports whether a group's failed records stay unfinished for as long as the topic has them.
func keepsFailed(t *meta.Topic, group string, settings *config.ShareSettings) bool {
	return settings.KeepsFailed() && t != nil && deletesFinished(t, group)
}

// malformedRule rejects a record only if its dead letter can follow. A rejection is stored, and a wait is not, so a change
// of the settings can still deliver a waiting record.
func malformedRule(t *meta.Topic, group string, settings *config.ShareSettings) source.MalformedRule {
	switch {
	case settings.DelayHeader == "" || !settings.RejectMalformed:
		return source.DeliverMalformed
	case settings.DeadLetterTopic == "" || keepsFailed(t, group, settings):
		return source.KeepMalformed
	}
	return source.RejectMalformed
}

// keepsAllDead reports whether no failed record may be archived. One that a limit has deleted needs no keeping.
func (p *partition) keepsAllDead() bool {
	start := p.log.LogStart()
	return p.letters.kept && (p.window.Start() >= start || !p.window.DeadBelow(start))
}

// undated counts the records that wait because of their malformed delay header.
func (p *partition) undated() int {
	if p.rules.Malformed != source.KeepMalformed || p.reader.MalformedDelays == 0 {
		return 0
	}
	return p.window.Undated()
}

// halted reports whether all unfinished records wait for the operator, or for the key of an undated record.
func (p *partition) halted(undated int) bool {
	w := p.window.Stats()
	waiting := undated + w.Parked
	if p.letters.kept || p.letters.failure.needsOperator(p.s.now().Steady) {
		waiting = undated + w.Dead
	}
	if undated > 0 {
		waiting += w.Blocked
	}

	_, starved := p.window.Starved()
	unblocking := starved || p.window.Changed() || p.writes.started != p.writes.stored
	return waiting == w.Unfinished && !unblocking && p.window.NextScan() >= p.log.HighWatermark()
}
