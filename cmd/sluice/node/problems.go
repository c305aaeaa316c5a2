package node

import (
	"fmt"
	"slices"

	"github.com/sluicelog/sluice/cmd/sluice/calls"
	"github.com/sluicelog/sluice/cmd/sluice/calls/authors"
	"github.com/sluicelog/sluice/cmd/sluice/calls/health"
	"github.com/sluicelog/sluice/controller/config"
	"github.com/sluicelog/sluice/controller/meta"
)

// problems returns what this node reports to sluice cluster health, except stuck queues. It waits for no other node.
func (n *Node) problems() []health.Problem {
	watch := n.progress.Load()
	if watch == nil {
		return nil
	}
	all := slices.Concat(n.parts.Problems(), n.connectionProblems(), n.diskProblems(), n.metadataProblems(), watch.problems(n.controller.Image()),
		n.logins.problems(n.controller.NodeID(), n.controller.Image().FeatureLevel()), n.securityProblems(), n.sharedAddresses(),
		n.broker.FailingRequests(), n.writes.problems(), n.zooKeeperProblems(), applyProblems(n.declared.unapplied()), n.rejectedPeers())
	for _, err := range []error{n.groups.Unreadable(), n.broker.Shares.Unreadable(), n.broker.Txns.Unreadable()} {
		if err != nil {
			all = append(all, health.Problem{
				Kind: "coordinator_unreadable", Text: "a coordinator cannot load, so its clients wait: " + err.Error(),
				Remedy: `see "Unreadable coordinator records" in "sluice docs develop/transactions"`,
			})
		}
	}
	return all
}

// connectionProblems returns the problems of TLS and of the connections between nodes. It works as soon as peers are served.
func (n *Node) connectionProblems() []health.Problem {
	return health.Merge(append(n.keys.problems(n.controller.NodeID(), n.o.Static.IsDedicatedController()), n.rehearsal.Load().problems()...))
}

// allProblems is the list of /readyz and /metrics. A readiness probe gets a recent one, so that no lock can delay it.
// Their callers have no login, so under ACLs it omits the causes that name users, sources and the settings of a group.
func (n *Node) allProblems(current bool) (all []health.Problem) {
	switch watch := n.progress.Load(); {
	case watch == nil || n.phase.Load() != nil:
		return nil
	case !current:
		all = slices.Clone(watch.recent())
	default:
		all = health.Merge(slices.Concat(n.problems(), n.queueProblems(), n.replicationProblems()))
	}
	if n.broker.Authorizer != nil {
		for i, p := range all {
			all[i] = p.For(health.Public)
		}
	}
	return all
}

func (n *Node) queueProblems() (all []health.Problem) {
	for _, s := range n.broker.Shares.Stuck() {
		all = append(all, calls.StuckOf(s).Problem())
	}
	return all
}

func (n *Node) diskProblems() (all []health.Problem) {
	id := n.controller.NodeID()
	if n.store.LowOnSpace() {
		all = append(all, health.Problem{
			Kind:   "disk_full",
			Text:   fmt.Sprintf("the disk of node %d is nearly full: records are rejected while less than sluice.disk.reserve.bytes is free", id),
			Remedy: fmt.Sprintf(health.FreeSpace, fmt.Sprint("node ", id)),
		})
	}
	if n.store.WALStats().DiskFull {
		all = append(all, health.Problem{
			Kind: "wal_disk_full", Text: fmt.Sprintf("the volume of sluice.wal.dir on node %d is nearly full, so writes can be slower", id),
			Remedy: "free or add space on that volume",
		})
	}
	if n.store.Stalled() != "" { // Its text can name a topic.
		all = append(all, health.Problem{
			Kind: "disk_stalled", Text: fmt.Sprintf("the disk of node %d is stalled, and writes are blocked", id),
			Remedy: fmt.Sprintf("check the device of node %d; writes resume when it responds", id),
		})
	}
	return all
}

var restoreRunning = health.Problem{
	Kind: health.RestoreRunning, Text: "a restore from object storage is running, so topics and groups can be missing",
	Remedy: `wait for it; "sluice cluster restore" shows its progress and what blocks it`,
}

// metadataProblems returns the problems that every broker finds in the metadata.
func (n *Node) metadataProblems() (all []health.Problem) {
	if n.o.Static.IsDedicatedController() {
		return nil
	}
	img := n.controller.Image()
	if n.broker.Authorizer != nil {
		all = jobProblems(n.broker.Authorizer.Survey(img, authors.JobQuery{MetadataOnly: true}, nil).Jobs())
	}
	if img.Restoring() {
		return append(all, restoreRunning)
	}
	all = append(all, n.leaderRackProblems(img)...)
	all = append(all, n.defaultProblems(img)...)
	if img.SettingsUnconfirmed() {
		all = append(all, calls.Unconfirmed)
	}
	if topics := closedQueues(img); len(topics) > 0 {
		all = append(all, health.Problem{
			Kind: "writes_failing", Text: "a queue deletion has not finished, so producers are rejected", Topics: topics,
			Remedy: `repeat "sluice queue delete", or keep the queue and reset the max.message.bytes of its topic`,
		})
	}
	if topics := withoutCleanup(img); len(topics) > 0 {
		all = append(all, health.Problem{
			Kind: "cleanup_suspended", Text: "retention and compaction are suspended, as after a restore", Topics: topics,
			Remedy: fmt.Sprintf(`check the settings, then run "sluice topic alter TOPIC -c %s=false"`, config.CleanupSuspendedKey),
		})
	}
	if topics := withoutBackup(img); n.bucket.store != nil && len(topics) > 0 {
		all = append(all, health.Problem{
			Kind: calls.NoBackup, Text: "a restore would lose the records of topics without a backup", Topics: topics,
			Remedy: fmt.Sprintf(`run "sluice topic alter TOPIC -c %s=true"`, config.RemoteEnableKey),
		})
	}
	return all
}

// closedQueues returns the topics that "sluice queue delete" has closed. They stay closed if the command is killed.
func closedQueues(img *meta.Image) (topics []string) {
	for t := range img.Topics() {
		if t.Config["max.message.bytes"] == "1" && t.Config[config.RetentionPolicyKey] == "acked" {
			topics = append(topics, t.Name)
		}
	}
	return topics
}

func withoutCleanup(img *meta.Image) (topics []string) {
	for t := range img.Topics() {
		if t.Config[config.CleanupSuspendedKey] == "true" && !img.Seeding(t) && img.Mirrored(t.Name) == nil { // A copy follows its source.
			topics = append(topics, t.Name)
		}
	}
	return topics
}

func withoutBackup(img *meta.Image) (topics []string) {
	for t := range img.Topics() {
		if !t.Internal && !t.IsView() && t.Name != meta.SchemasTopic && t.Config[config.RemoteEnableKey] != "true" {
			topics = append(topics, t.Name)
		}
	}
	return topics
}
