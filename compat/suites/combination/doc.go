// Package combination runs features together, because most faults lie where two of them meet. A seed draws the
// settings of several topics and share groups, and the order of the operator's actions. Four brokers then serve franz-go
// producers and share consumers through those actions. The first round also has sluice queue work, on a protected queue.
// Each seed runs in a bubble of its own, and TestCombinationsOnBinary runs one on the built binary.
//
//	round:  load and online actions ─▶ audit ─▶ one offline action ─▶ audit
//	last:   the same with a mirror; the offline action promotes it, and audits a restore of the primary
//	end:    on the former standby, load ─▶ the queues drain ─▶ audit ─▶ restore under load ─▶ audit ─▶ load ─▶ audit
//
// Each cluster has a directory as its object storage. The primary has a rack for each broker, and the standby a dedicated controller.
// The audit after an offline action waits until the tiered topics have left the disks.
// A restore must bring back the exported settings, and
// every record below the ends that it prints.
//
// A user whose only permissions are those of a group in an OAuth token creates the views and the mirror.
//
// An audit reads every topic and view with the sluice command, and compares it with the ledger. The ledger is a pure
// checker (ledger.go and queues.go) with one rule: an acknowledged record is readable, or a rule that the user set
// removed it, or sluice recover listed it as lost. Aborted and trimmed records must not appear. Under acked retention a
// record may go only when every group has finished it, which compat/rigs/queuecheck decides.
//
// Health is checked in both directions. A producer or a queue may not stand still for 20 s while it lists no problem, the last
// round stalls everything until it names each topic, and it must list none whenever the load has ended.
//
// To add a setting, add a row to topicSettings or groupSettings in plan_test.go. TestEverySettingIsDrawn fails until it is
// there or in exempt. If the setting lets a broker remove records, also give it a case in partitionCheck.excuse and
// in TestLedger.
//
// To add an action, add a row to onlineActions or offlineActions in actions_test.go. Every seed runs every action. An
// action that removes records must report them to the ledger, as trim and recover do.
//
// TestLosses spares no log and waits for no repair, so it follows each job by its content instead of its offset (jobs.go).
// One or three brokers with two queues and two topics lose history in every way that history_test.go lists.
//
//	round:  write, work, redrive, trim, apply ─▶ audit ─▶ loss and its remedy ─▶ write and work at once
//	end:    redrive and work until every job has ended ─▶ audit
//
// A job ends when a worker accepts it, the operator discards or trims it, a rule of the user removes it, or a command lists
// its newest copy as lost. Until then it is readable or pending as a dead letter. A loss covers only earlier jobs, and a
// restore none that the bucket has had. A setting that sluice apply accepts without asking covers no job that it would
// remove at once. The run continues after a violation, which it prints with the job's story. Power loss and full disks are
// those of package bubble, so TestLosses needs the build tag synctests.
//
// TestPairs is a table on the same ledgers. Each cell is a placement (alone, mirrored, tiered) and a row of outages, and has
// every row of pairSubjects. Two subjects have one replica, and a fault can take one of their partitions offline. Every cell
// has two ordinary clients: sluice queue work, and a franz-go consumer that starts at the end.
//
//	before:  work ─▶ settings that keep less ─▶ audit ─▶ a backlog, which the copy receives
//	during:  settings that keep more ─▶ partitions or replicas ─▶ the old limits pass ─▶ write, work, redrive
//	after:   work without an operator ─▶ audit ─▶ each advised command ─▶ audit
//	end:     the copy takes over, and "after" repeats ─▶ each queue's user ─▶ redrive and work until every job has ended
//
// An audit reads every replica. Only a delivery or an acknowledged setting excuses a record; a position or an advised
// command does not. A takeover excuses what the copy never had, and more only if the restore demanded --accept-loss. The
// advice is parsed from health and from failed commands (advice.go), and a command that fails also fails its cell. For each
// fault, the choice of setting, change and leader advances with the placement, so one seed meets them all.
//
// Each subject also has a row of users (habits_test.go), which advances with the cell, so each user meets each subject and each
// fault. Her consumer seeks back, commits old leader epochs or none, never commits, or restarts. It must continue at its last
// commit, and receive every record that no rule has removed. On a queue she may also retry jobs, restart the worker, meet a
// run of bad jobs, or delay and replay jobs.
//
// TestErasure erases a key during those faults, and searches every file for its values whenever the check passes.
//
// TestPlainOracle needs no ledger. Every user does the same on a plain topic and on its twins, which have acked retention or
// tiering, and end on a promoted mirror or a restored cluster. A twin must give her the same offsets in OffsetFetch, and every
// record that the plain topic gives her. Acked retention may withhold only those that she has received and committed.
// A group that blocks acked retention must block it on the copy too.
//
// TestRestores records every change of a tiered cell's bucket, through trims before an upload, redrives, a kill and an outage of
// the store. A dry run must accept each prefix of that history, and keep every unfinished job that an earlier prefix had. A copy
// that takes each folder from one of two prefixes, or lacks a folder, must be refused or have every unfinished job from before its
// backup. Some jobs finish before the first backup. With --backup, an earlier backup must keep every record of the newest one, and
// some must bring deleted records back. A sample of the prefixes, the mixed copies and those backups is restored and audited, and the
// users continue there, with and without leader epochs.
//
// Each seed and each cell has one of bubble.Layouts, and four seeds give a cell all of them. A limit that covers many calls
// between brokers needs cell.trips.
//
// To add a fault, append a row to outages. To add a user, add a row to users; each cell needs as many subjects.
// To show that the table depends on a rule of the product, turn it off in compat/suites/sim/mutants and name the cell that must fail.
//
// A seed fixes the settings and the actions, but not their timing. To run 20 seeds from 7, or one cell:
//
//	SLUICE_SOAK_SEED=7 SLUICE_SOAK_AMOUNT=20 go test -tags synctests -v -run 'TestCombinations$|TestLosses|TestPairs|TestRestores' ./compat/suites/combination
//	SLUICE_SOAK_SEED=7 go test -tags synctests -v -run TestPairs/seed=7/tiered/pause ./compat/suites/combination
//
// Goroutines: each producer and consumer has one, and its round waits for it.
package combination
