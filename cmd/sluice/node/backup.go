package node

import "github.com/sluicelog/sluice/cmd/sluice/admin"

// backupChecks reports a running restore, or backups that fail. They do not affect readiness.
func (n *Node) backupChecks() []admin.Check {
	if note := n.parts.BackupNote(); note != "" {
		return []admin.Check{{Name: "backup", Note: note}}
	}
	return nil
}
