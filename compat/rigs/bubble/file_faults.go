package bubble

import (
	"cmp"
	"path"
	"syscall"

	"github.com/sluicelog/sluice/compat/rigs/cluster"
	"github.com/sluicelog/sluice/log/vfs"
)

// FailFiles fails the calls in a broker's data directory that match a rule's Op and Glob with its Err, or else EIO, until
// heal or a restart.
func FailFiles(b *cluster.Broker, rule vfs.Rule) (heal func()) {
	m := current.machine(b.DataDir())
	m.mu.Lock()
	defer m.mu.Unlock()

	faults := m.disk.budget
	faults.Hook(func(op vfs.Op, name string) error {
		if matches, _ := path.Match(rule.Glob, path.Base(name)); matches && op&rule.Op != 0 {
			return cmp.Or[error](rule.Err, syscall.EIO)
		}
		return nil
	})
	return func() { faults.Hook(func(vfs.Op, string) error { return nil }) }
}
