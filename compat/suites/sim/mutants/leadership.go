package main

const leadershipPackage = "replica/internal/leadership"

// leadershipMutants each remove a reason for which a leader gives way, or a condition on its successor.
var leadershipMutants = []mutant{
	withoutReason("offline"),
	withoutReason("election"),
	withoutReason("failed_link"),
	withoutReason("shutdown"),
	withoutReason("starved").foundBy(detector{pkg: simulator, test: "TestFullDisks", seed: 112}),
	withoutReason("write_blocked"),
	withoutReason("refuses_clients"),
	withoutReason("disk_full"),
	withoutReason("disk_slow"),
	withoutReason("reassignment"),
	withoutReason("preferred"),

	withoutObstacle("leaving"),
	withoutObstacle("learner"),
	withoutObstacle("offline"),
	withoutObstacle("down"),
	withoutObstacle("stopping"),
	withoutObstacle("full"),
	withoutObstacle("refusing"),
	withoutObstacle("lagging"),
	withoutObstacle("silent"),
	withoutObstacle("unproven"),

	inEngine("a stopping broker is not known as such", "leadership", "Stopping: e.isStopping(node),", "", "TestSuccessors"),
	inEngine("a broker that is down is not known as such", "leadership", "Down: e.isDead(node),", "", "TestSuccessors"),
	inEngine("a rejoining broker is not known as such", "leadership", "Rejoining: e.rejoining.holds(node, r),", "", "TestSuccessors"),
	inEngine("a full broker is not known as such", "leadership", "Full: !r.hasRoom(node),", "", "TestSuccessors"),
	inEngine("an offline replica is not known as such", "leadership", "!known || r.followers.get(id).unfit", "!known", "TestSuccessors"),
	inEngine("every replica has caught up", "leadership", "CaughtUp: r.isNear(id, &p)", "CaughtUp: true", "TestSuccessors"),
	inEngine("a slow leader gives way to slower followers", "slow_disk", "committed > r.progressOf(r.self).Match", "committed > 0",
		"TestSlowLeaderStaysUnlessItTrailsTheCommit"),
	inEngine("a transfer takes no turn", "leadership", "		r.e.inTurn(r)\n", "		r.carryOut(d)\n", "TestEveryTransferTakesATurn"),
	inEngine("a failed return is retried at once", "leadership", "r.tenure.returnAt = r.ticks + returnTicks", "",
		"TestFailedReturnWaitsBeforeItsRetry"),
	inEngine("a hung write is counted at every tick", "disk", "!r.wokePeers.Swap(true)", "true", "TestEachHungWriteIsCountedOnce"),
	inEngine("only the first hung write is counted", "disk", "r.wokePeers.Store(false)", "", "TestEachHungWriteIsCountedOnce"),
}

func withoutReason(reason string) mutant {
	return mutant{name: "leadership: no transfer for the reason " + reason, file: leadershipPackage + "/rules.go",
		old: "if !r.applies(f) ||", new: `if r.reason == "` + reason + `" || !r.applies(f) ||`, by: direct("replica/engine", "TestSuccessors")}
}

func withoutObstacle(obstacle string) mutant {
	return mutant{name: "leadership: a successor may be " + obstacle, file: leadershipPackage + "/successor.go",
		old: "note(" + obstacle + ", ", new: "note(0, ", by: direct(leadershipPackage, "TestObstacles")}
}

func inEngine(name, file, old, replacement, test string) mutant {
	const pkg = "replica/engine"
	return mutant{name: "leadership: " + name, file: pkg + "/" + file + ".go", old: old, new: replacement, by: direct(pkg, test)}
}
