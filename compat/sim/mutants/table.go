package main

// mutant is one bug: in file, the only place with the text old gets the text new.
type mutant struct {
	name, file, old, new string
	by                   detector
}

// detector is a test that fails with a bug.
type detector struct {
	pkg, test string
	seed      uint64 // at which the simulator starts
}

const simulator = "compat/sim"

// worlds, queues and outages assign a bug to the simulator. The seed only saves time: once the order of events has changed, a
// later one finds the bug.
func worlds(seed uint64) detector  { return detector{simulator, "TestWorlds", seed} }
func queues(seed uint64) detector  { return detector{simulator, "TestQueues", seed} }
func outages(seed uint64) detector { return detector{simulator, "TestOutages", seed} }

// direct assigns a bug that needs too many seeds, or a schedule that the simulator does not produce.
func direct(pkg, test string) detector { return detector{pkg: pkg, test: test} }

// rule switches off one of the rules that recovery rests on, by the store's own knob.
func rule(name, knob string) mutant {
	return mutant{name, "log/store/store.go", "	if o.Manual {\n", "	o.knobs.off." + knob + " = true\n	if o.Manual {\n",
		direct("log/store", "TestRules")}
}

// mutants are the bugs that a cluster's log must not have.
var mutants = []mutant{
	{"acknowledged before the sync", "replica/group/flush.go",
		"	for len(g.waiting) > 0 && g.waiting[0].ticket <= g.durable {", "	for len(g.waiting) > 0 {", worlds(0)},
	{"a leader counts its own write before its sync", "replica/group/flush.go",
		"g.last, responses: responses}", "map[bool]store.Ticket{false: g.last}[g.role.Leading], responses: responses}", worlds(1)},
	{"term and vote not saved", "replica/group/flush.go",
		"		(hs.Term != g.hard.Term || hs.Vote != g.hard.Vote) {", "		hs.Term < g.hard.Term {", worlds(0)},
	{"vote told before its sync", "replica/group/flush.go", "g.hard, g.last, g.election.savedAt = hs, t, t", "g.hard, g.election.savedAt = hs, t",
		direct("replica/group", "TestCandidateSyncsBeforeItLeads")},
	rule("R1: side entries not durable before batches", "sideFirst"),
	rule("R2: side entries beyond the prefix are kept", "prefix"),
	rule("R3: a truncation is not durable before what follows", "truncFirst"),
	rule("R3: recovery does not look at truncations", "truncCheck"),
	rule("R4: no reset of a recovered log", "reset"),
	rule("R5: what was found is not synced", "syncFound"),
	rule("recovery does not look at the epoch of batches", "epoch"),
	{"shown before it is committed", "replica/group/flush.go", "	out.HighWatermark, out.Role = g.hw, g.role\n",
		"	out.HighWatermark, out.Role = max(g.hw, g.log.EndOffset()), g.role\n", worlds(0)},
	{"the high watermark one too far", "replica/group/flush.go", "			hw = max(hw, d.Next())\n", "			hw = max(hw, d.Next()+1)\n", worlds(0)},
	{"followers lose changes of the configuration", "replica/group/flush.go", "			g.applyConf(e)\n",
		"			if g.role.Leading {\n				g.applyConf(e)\n			}\n", worlds(3)},
	{"the configuration is not saved", "replica/group/flush.go", "	t, err := g.log.SaveConf(g.confIndex, g.conf)\n",
		"	t, err := g.last, error(nil)\n", worlds(1)},
	{"a move is told as done before it is durable", "replica/engine/reconcile.go", "!r.reported && r.g.ConfDurable():", "!r.reported:",
		direct("replica/engine", "TestPlacedIsDurable")},
	{"the first configuration is what is wanted today", "replica/engine/replicated.go", "	case len(s.First) > 0:", "	case len(s.First) > 1<<10:",
		direct("replica/engine", "TestEmptyReplicaStartsWithFirstVoters")},
	{"replica ids of directories are not looked at", "replica/engine/lost.go", "	if was != 0 {\n", "	if was == self {\n",
		direct("replica/engine", "TestDirectoryOfEarlierReplica")},
	{"a replica given again keeps its id", "replica/engine/engine.go", "p != nil && p.isReplica(s.replicaOn(e.self)) {",
		"p != nil && p.isReplica(0) {", direct("replica/engine", "TestReplicaGivenAgain")},
	{"who waits is not told of a truncation", "replica/group/group.go",
		"		if g.out.Truncated < 0 || ev.Offset < g.out.Truncated {", "		if g.out.Truncated < -1 {", worlds(3)},
	{"who asks late is told of what another leader wrote", "replica/engine/waits.go", "	p.wait(commitWait{end: a.End, index: a.at.index, fn: fn}, a.at.cuts)",
		"	p.wait(commitWait{end: a.End, index: a.at.index, fn: fn}, p.cuts.Load())", worlds(3)},
	{"back to solo with writes that wait for room", "replica/engine/engine.go", "r.dead != nil || r.g.Blocked() != nil ||", "r.dead != nil ||",
		direct("replica/engine", "TestToSoloWithFullDisk")},
	{"offsets are fetched from who does not lead any more", "controller/coord/append.go", "	if !h.rep.Current {", "	if !h.rep.Current || h.end >= 0 {",
		direct("controller/coord", "TestCurrentRepliesNeedTheLead")},
	{"offsets are told before they are committed", "controller/coord/append.go", "	for n < len(s.held) && s.held[n].end <= hw {", "	for n < len(s.held) {",
		direct("controller/coord", "TestRepliesWaitForTheCommitOfWhatTheySaw")},
	{"producers are not rolled back", "log/store/replica.go", "	l.prod.state.Truncate(from)\n", "	_ = from\n", worlds(3)},
	{"a snapshot is not synced", "log/store/snapshot_stage.go",
		"	errs := []error{syncFile(fsys, s.name(sidecarName(s.m.Next, sidecarExt))),", "	return nil\n	errs := []error{syncFile(fsys, s.name(sidecarName(s.m.Next, sidecarExt))),",
		direct("log/store", "TestInstallCrash")},
	{"any leader is forgotten when a vote is asked for", "replica/engine/quiesce.go", "	if e.isDead(n) {\n		return true", "	if !e.isDead(0) {\n		return true",
		direct("replica/engine", "TestLeaderThatResigned")},
	{"a leader that resigned is not forgotten", "replica/engine/quiesce.go", "	return known && term == epoch && node == n && !live\n",
		"	return known && term == epoch && node == n && !live && false\n", direct("replica/engine", "TestLeaderThatResigned")},
	{"a leader sleeps while replicas lag", "replica/engine/quiesce.go", "p.Match != p.LastIndexHere ||\n			p.Commit != p.LastIndexHere ||",
		"false ||", direct("replica/engine", "TestAwakeWhileReplicasLag")},
	{"min.insync.replicas is not asked", "replica/engine/insync.go", "	if n < need {", "	if n < -need {",
		direct("replica/engine", "TestMinInSync")},
	{"min.insync.replicas above a majority is not waited for", "replica/engine/insync.go", "	if !committed || r.countTo > 0 {", "	if committed = true; r.countTo > 0 {",
		direct("replica/engine", "TestMinInSyncAboveMajority")},
	{"a commit of fewer voters counts for more", "replica/engine/insync.go", "		r.countTo = r.g.Tail()\n", "		r.countTo = 0\n",
		worlds(13)},
	{"a partition at rest does not begin its move", "replica/engine/engine.go", "	if moves {\n", "	if moves && s == nil {\n",
		direct("replica/engine", "TestMoveWakes")},
	{"back to solo with entries that are not committed", "log/store/replica.go",
		"	case commit != l.mu.lastIndex || l.EndOffset() != l.SyncedOffset():", "	case commit > l.mu.lastIndex:",
		direct("log/store", "TestStopReplicaNeedsCommittedEntries")},
	{"a solo partition is opened although it has a configuration", "replica/engine/engine.go", "s.solo() && !p.log.Replicated():", "s.solo():",
		direct("replica/engine", "TestOpenSoloInReplicatedForm")},
	{"a deletion is not durable", "log/store/delete.go", "err = s.journalCommit(drops)", "_, err = s.journal.Append(drops...)",
		direct("log/store", "TestDeleteLogIsForgotten")},
	{"a full disk is tried again only when nobody writes", "replica/engine/replicated.go", "r.ticks%blockedRetry == 0", "r.idle%blockedRetry == 0",
		direct("replica/engine", "TestRoomAgain")},
	{"a removed leader's own late acknowledgement", "replica/group/flush.go", "err != nil && !errors.Is(err, raft.ErrStepPeerNotFound) {",
		"errors.Is(err, err) && err != nil {", direct("replica/group", "TestLeaderIsRemoved")},
	{"who refuses a vote does not say what is committed", "replica/group/group.go", "	if m.Commit <= st.Commit || ", "	if m.Commit >= 0 || ",
		direct("replica/group", "TestVoterLearnsOfRemoval")},
	{"bytes that were cut off are sent", "replica/group/payload.go",
		"got.BaseOffset() != d.Base ||\n			got.LeaderEpoch() != kafkaproto.LeaderEpoch(d.term) {", "got.BaseOffset() != d.Base || got.LeaderEpoch() < kafkaproto.LeaderEpoch(0) {",
		direct("replica/group", "TestPayloadWasCut")},
	{"learners vote before they have caught up", "replica/engine/reconcile.go", "	if !r.caughtUp(promote) ||", "	if len(promote) > 1<<10 ||",
		direct("replica/engine", "TestLearnerOutOfReach")},
	{"log starts are taken before they are committed", "log/store/replica.go", "		if side.Index > index {", "		if side.Index > index+1<<10 {",
		direct("replica/group", "TestLogStartIsCommitted")},
	{"clients are given what is above the high watermark", "replica/engine/read.go", "	limit := hw\n", "	limit := p.log.EndOffset()\n", worlds(0)},
	{"entries of an earlier term are kept", "log/store/replica_append.go", "ok && term != ents[i].Term {", "ok && term > ents[i].Term {",
		worlds(3)},
	{"the map of indexes forgets entries without bytes", "log/store/raft_storage.go", "sides[i].AtOffset <= off; i++", "sides[i].AtOffset < off; i++", worlds(0)},
	{"a command is answered before it is committed", "controller/quorum/core.go", "	c.out.flight = f\n", "	c.out.flight = f\n	c.land()\n",
		direct("controller/quorum", "TestCoreFencing")},
	{"a command is applied before it is committed", "controller/quorum/replicated.go",
		"r.p.HighWatermark()\n		if at < r.p.LogStart() {\n			r.fetch()\n			return\n		}\n		if at >= end {\n			r.unreadableSince = time.Time{}\n			return\n		}\n		buf, err := readRange(r, at, end)\n",
		"r.p.LogEnd()\n		if at < r.p.LogStart() {\n			r.fetch()\n			return\n		}\n		if at >= end {\n			r.unreadableSince = time.Time{}\n			return\n		}\n		buf, err := readRange(r.p.(*engine.Partition).Log(), at, end)\n",
		worlds(2)},
	{"a stale controller answers", "controller/quorum/replicated.go", "		r.p.Confirm(f.epoch, fate)\n", "		fate(nil)\n",
		direct("controller/quorum", "TestStaleLeader")},
	{"a stale controller's batch is taken", "controller/quorum/replicated.go", "NowMs: f.nowMs, Epoch: f.epoch})", "NowMs: f.nowMs})",
		direct("controller/quorum", "TestInItsEpoch")},
	{"a new controller commands before it has applied everything", "controller/quorum/core.go",
		" && int64(logEnd) == c.image.Version()\n", "\n", direct("controller/quorum", "TestCoreAppendFails")},
	{"an answer does not wait for the metadata that show it", "controller/quorum/core.go", "		if a.version <= c.image.Version() ||", "		if a.version >= 0 ||",
		worlds(2)},
	{"what may have been carried out is asked for again", "controller/quorum/core.go", "	case idempotent(p.command):", "	case !idempotent(nil):",
		direct("controller/quorum", "TestAnswerLost")},
	{"a controller that hands over asks again at once", "controller/quorum/core.go", "c.began.Add(retryFirst)", "c.began",
		direct("controller/quorum", "TestCoreHandsOver")},
	{"a cluster default of min.insync.replicas misses open partitions", "cmd/sluice/assembly/partitions.go",
		"			p.SetMinInSync(spec.MinInSync)\n", "", worlds(7)},
	{"a replica restarts two membership changes behind its log", "replica/group/group.go", "st.ForRawNode()", "st",
		direct("replica/group", "TestRestartWithUnappliedConfChanges")},
	{"a voter added before its metadata arrives is never in sync", "replica/engine/reconcile.go", "	defer r.setVoters()", "",
		direct("replica/engine", "TestMembershipChangeBeforeMetadata")},
	{"queue: an acknowledgement succeeds before it is durable", "controller/share/checkpoints.go", "w.sequence <= c.stored", "true", queues(0)},
	{"queue: a deposed leader delivers records", "controller/share/exchange.go", "case p.log.Alone():", "case true:", queues(0)},
	{"queue: a key does not block its next record", "controller/share/internal/window/keys.go", "return waits\n", "return false\n", queues(0)},
	{"queue: a record is archived before its dead letter is written", "controller/share/deadletters.go",
		"	log.WhenAppended(appended, done)\n", "	_ = appended\n	done(nil)\n", queues(0)},
	{"queue: a delay ends early", "controller/share/internal/window/window.go", "min(due, maxValue)", "min(due-20, maxValue)", queues(0)},
	{"queue: retention follows only one group", "cmd/sluice/internal/acked/plan.go", "min(target, position)", "position", queues(0)},
	{"Produce with acks=all does not wait for the commit", "cmd/sluice/api/00_produce.go", "(op.acks == -1 || op.acks == 1", "(op.acks == 1",
		queues(1)},
	{"Produce reports a failed commit as a success", "cmd/sluice/api/00_produce.go", "op.committed(rp, t, err)", "op.committed(rp, t, nil)",
		queues(7)},
	{"a deposed leader lists its end offset", "cmd/sluice/api/02_list_offsets.go", "	if len(ends) == 0 {", "	if len(ends) >= 0 {",
		queues(20)},
	{"Fetch omits aborted transactions", "cmd/sluice/api/01_fetch.go", "= rd.Aborted, rd.More", "= nil, rd.More", worlds(9)},
	{"the cleaner removes the newest record of a key", "log/internal/cleaner/pass.go", "r.Offset >= p.keys.get(r.Key)", "r.Offset > p.keys.get(r.Key)", worlds(0)},
	{"the cleaner lets aborted records supersede others", "log/internal/cleaner/pass.go", "	if p.txns.data(b) {\n		return false, nil\n	}\n", "",
		worlds(9)},
	{"the balancer does not unfence a broker", "controller/balancer/core.go", "Change: meta.UnfenceBroker", "Change: meta.FenceBroker",
		direct("controller/balancer", "TestFence")},
	{"a follower that keeps up under load leaves the ISR", "replica/engine/insync.go", "goal.index > 0 {", "false {",
		direct("replica/engine", "TestSlowFollowersStayInSync")},
	{"a broker behind a failed link counts as down", "cmd/sluice/assembly/adapters.go", "p.Alive(n) || !p.Quorum()",
		"p.Member.Up(n) || !p.Quorum()", outages(4)},
	{"an election times out while votes wait for a disk", "replica/group/group.go", "	g.tickRaft()\n", "	g.rn.Tick()\n", outages(12)},
}
