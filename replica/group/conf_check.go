package group

import (
	"go.etcd.io/raft/v3/confchange"
	"go.etcd.io/raft/v3/tracker"

	"github.com/sluicelog/sluice/log/journal"
	"github.com/sluicelog/sluice/log/raftdata"
	"github.com/sluicelog/sluice/log/raftproto"
)

// checkConfChange returns the error with which RawNode.ApplyConfChange would panic. A leader proposes a change for its own
// configuration, so a committed change fails only if that leader or this replica has lost earlier ones.
func checkConfChange(conf journal.ConfState, cc raftdata.ConfChangeV2) error {
	changer := confchange.Changer{Tracker: tracker.MakeProgressTracker(maxInflight, 0)}
	config, progress, err := confchange.Restore(changer, raftproto.FromConfState(conf))
	if err != nil {
		return err
	}
	changer.Tracker.Config, changer.Tracker.Progress = config, progress

	change := fromConfChange(cc)
	switch autoLeave, isJoint := change.EnterJoint(); {
	case change.LeaveJoint():
		_, _, err = changer.LeaveJoint()
	case isJoint:
		_, _, err = changer.EnterJoint(autoLeave, change.Changes...)
	default:
		_, _, err = changer.Simple(change.Changes...)
	}
	return err
}
