package feature

import (
	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/sluicelog/sluice/kafkaproto"
)

// Name identifies the feature in ApiVersions, UpdateFeatures and broker registrations (KIP-584).
const Name = "sluice.version"

// Level is a value of sluice.version.
type Level int16

const (
	// Base is the level of a broker that registers none, and of a cluster that has finalized none.
	Base Level = 1
	// Level2 is the first level that is recorded in the metadata and in the data directory.
	Level2 Level = 2
	// Level3 adds queues and the group protocols of Kafka 4.
	Level3 Level = 3
	// Level4 adds stored credentials and ACLs.
	Level4 Level = 4
	// Level5 adds quotas, automatic recovery, the write-ahead log and mirrors.
	Level5 Level = 5
	// Level6 adds the formats of release 0.3, for recovery, failover, queues and mirrors.
	Level6 Level = 6
	// Level7 adds the formats of release 0.4, which tie positions to the history of a log.
	Level7 Level = 7
	// Level8 adds the formats of release 0.5, which delay deletions and state what a backup must contain.
	Level8 Level = 8
	// Level9 adds the formats of release 0.6, which block users and compress the write-ahead log.
	Level9 Level = 9
	// Level10 adds the rules and formats of release 0.8.
	Level10 Level = 10
	// Level11 adds the formats of release 0.10.
	Level11 Level = 11
	// Level12 adds the formats of release 0.11.
	Level12 Level = 12
	// Level13 adds the formats of release 0.13.
	Level13 Level = 13
	// Level14 adds the formats of release 0.14.
	Level14 Level = 14
)

// summaries is the table of levels. A released level never changes.
var summaries = [...]string{
	Base:   "the formats of the first release",
	Level2: "settings added since the first release; data directory format 2; peer protocol 2",
	Level3: "consumer, share and streams groups; group settings; acked retention; strict order",
	Level4: "SCRAM credentials, delegation tokens, ACLs and dynamic TLS settings",
	Level5: "quotas; recovery of lost brokers; two-replica failover; write-ahead log; mirrors",
	Level6: "relaying around failed links; log start markers; disk reports; large and chosen dead letters; complete promotions; schemas; " +
		"authors; object storage; node roles",
	Level7: "leader epochs of committed offsets and backups; cancelled restores; object repair by followers; rack-safe quorums; " +
		"limits per user; reports of promotions; groups of users",
	Level8: "a delay for acked retention; uploaded ends in backups; start offsets of listed groups; schema identity by meaning; " +
		"no editable user names",
	Level9: "blocked users; compressed write-ahead log; committed offsets that show whether a loss followed them, also in backups",

	Level10: "internal topics with at least the replicas that their settings ask for; wider windows for snapshots; " +
		"preferred racks for leaders; replication through the bucket",
	Level11: "protected topics",
	Level12: "restores of single topics; a dynamic delete delay; a dynamic floor of free space for repairs; " +
		"topic defaults in the registrations of nodes",
	Level13: "no clear text between nodes that serve TLS; three replicas for topics that were created before the third broker joined; " +
		"partition counts in committed offsets; write times in snapshots; the order of a new producer's first batches; " +
		"the names of a Kerberos account in delegation tokens and the authors of jobs; markers of backfills and of dropped replicas",
	Level14: "a former leader forwards batches with acks=0; a delay for the deletions that follow from a removed setting; " +
		"coordinators ask leaders for the bounds and the retention of their logs; starts that a group has not been given; " +
		"the times of a topic's creation and of a group's members; limits by prefix; SCRAM credentials of one password that end together",
}

// Newest returns the highest level that this release supports.
func Newest() Level { return Level(len(summaries) - 1) }

// Summary describes what a level adds. It is empty for a level that this release does not know.
func (l Level) Summary() string {
	if l < Base || l > Newest() {
		return ""
	}
	return summaries[l]
}

// Require returns nil if a cluster finalized at l may use a format of the needed level. Otherwise it
// returns UNSUPPORTED_VERSION with a message that starts with subject. The zero Level counts as Base.
func (l Level) Require(needed Level, subject string) error {
	finalized := max(l, Base)
	if needed <= finalized {
		return nil
	}
	return kafkaproto.Faultf(kerr.UnsupportedVersion, "%s requires feature level %d (%s), but the cluster is at "+
		"level %d: upgrade every broker, then run `sluice cluster upgrade`", subject, needed, Name, finalized)
}
