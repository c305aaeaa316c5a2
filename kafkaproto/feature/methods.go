package feature

// methodLevels declares the level of every call and stream between brokers.
var methodLevels = map[uint16]Level{
	0x001: Base, // member.MethodElect (call), engine.StreamSnapshot (stream)
	0x100: Base, // quorum.MethodCommand
	0x101: Base, // quorum.MethodImage
	0x102: Base, // quorum.MethodFound
	0x103: Base, // quorum.MethodJoin
	0x104: Base, // quorum.MethodQuorum
	0x120: Base, // balancer.MethodLoad
	0x200: Base, // admin.MethodUnread
	0x201: Base, // restart safety check
	0x202: Base, // api.MethodFind
	0x203: Base, // report of offline replicas
	0x300: Base, // marker.Method
	0x301: Base, // enlist.Method
	0x302: Base, // relay.Method

	0x400: Level3, // share.Method
	0x410: Level3, // acked.Method

	0x520: Level5, // mirror.Method

	0x540: Level5, // activity.Method
	0x550: Level5, // delegate.Method

	0x121: Level6, // balancer.MethodDisk
	0x204: Level6, // request to discard a replica on a full disk
	0x610: Level6, // a call or stream relayed by replica/member

	0x630: Level6, // backup.Method
	0x631: Level6, // remoteadmin.Method

	0x205: Level7, // report of bad objects
	0x720: Level7, // a node's part of sluice cluster report

	0x411: Level8, // where a group listed by acked retention continues
	0x412: Level8, // whether a disk is too low to keep finished records

	0x632: Level10, // reference to appends in the bucket

	0x640: Level14, // offer of forwarded batches
	0x641: Level14, // their stream
	0x650: Level14, // the bounds of logs, for a group coordinator
	0x651: Level14, // when retention overtakes a group
}

// OfMethod returns the level that introduced a peer method. An undeclared method counts as part of the
// newest level, so a broker never sends it while an older release can be a member of the cluster.
func OfMethod(method uint16) (level Level, declared bool) {
	if level, declared = methodLevels[method]; !declared {
		return Newest(), false
	}
	return level, true
}
