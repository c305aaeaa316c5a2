package config

import "slices"

// ProtectionKey protects a topic from deletion, and from settings that delete more. The broker key is its default.
const ProtectionKey = "sluice.deletion.protection"

// Protects reports whether a topic with the given overrides is protected.
func (l *Layers) Protects(overrides map[string]string) bool {
	return l.topicReader(overrides).flag(ProtectionKey)
}

// protectsView reports whether a broker default would protect a view, which then ignores that default. A view stores no
// records, and accepts no setting that could lift the protection.
func protectsView(name string, overrides map[string]string) bool {
	return name == ProtectionKey && overrides[ViewSource] != ""
}

// DeletesMore returns a setting by which next can delete a record that t keeps, or "". Settings that only decide when
// the broker acts on a rule, such as segment.ms, do not count.
func (t *Topic) DeletesMore(next *Topic) string {
	switch {
	case t.Tiering.Enabled && !next.Tiering.Enabled:
		return RemoteEnableKey
	case next.Compacts() && !t.Compacts():
		return "cleanup.policy"
	case next.Compact && next.DeleteRetention < t.DeleteRetention:
		return "delete.retention.ms"
	case next.Compact && next.MinCompactionLag < t.MinCompactionLag:
		return "min.compaction.lag.ms"
	}

	if name := t.awaitsFewerGroups(next); name != "" {
		return name
	}

	switch {
	case !next.Delete:
		return ""
	case !t.Delete && (next.RetentionAge >= 0 || next.RetentionBytes >= 0):
		return "cleanup.policy"
	case tighter(t.RetentionAge, next.RetentionAge):
		return "retention.ms"
	case tighter(t.RetentionBytes, next.RetentionBytes):
		return "retention.bytes"
	}
	return ""
}

// awaitsFewerGroups returns the setting by which acked retention deletes earlier under next, or "".
func (t *Topic) awaitsFewerGroups(next *Topic) string {
	dropped := func(group string) bool { return !slices.Contains(next.AckedGroups, group) }

	switch {
	case len(next.AckedGroups) == 0:
		return ""
	case len(t.AckedGroups) == 0:
		return "retention.policy"
	case slices.ContainsFunc(t.AckedGroups, dropped):
		return "retention.acked.groups"
	case next.AckedDelay < t.AckedDelay:
		return "retention.acked.delay.ms"
	}
	return ""
}

// tighter compares two limits, of which a negative one means none.
func tighter[N ~int64](old, next N) bool { return next >= 0 && (old < 0 || next < old) }
