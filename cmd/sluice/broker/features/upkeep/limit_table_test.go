package upkeep

import (
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/sluicelog/sluice/kafkaproto/capacity"
)

const root = "../../../../../"

// watched maps the rows of the limits page, and the settings, to the limits that are sampled for them.
var watched = map[string][]capacity.Limit{
	"Groups, committed offsets and share partitions": {capacity.UserState},
	"Group members":                      {capacity.UserState},
	"Producer ids":                       {capacity.UserProducers},
	"Transactional ids":                  {capacity.UserState},
	"Open transactions":                  {capacity.UserState},
	"Topics and views":                   {capacity.UserTopics},
	"Group settings":                     {capacity.UserGroupSettings},
	"Share and fetch sessions":           {capacity.UserState},
	"Producer ids per partition":         {capacity.PartitionProducers},
	"Memory for unfinished records":      {capacity.QueueMemory},
	"Pairs of share group and partition": {capacity.SharePartitions, capacity.StoredSharePartitions},
	"Share sessions per broker":          {capacity.ShareSessions},
	"Members of a share group":           {capacity.GroupMembers},
	"Settings of all groups":             {capacity.GroupSettings},
	"SCRAM users":                        {capacity.ScramUsers},
	"Delegation tokens":                  {capacity.Tokens, capacity.UserTokens},
	"ACLs":                               {capacity.ACLs},
	"Quotas":                             {capacity.Quotas},
	"Metadata snapshot":                  {capacity.MetadataSnapshot},
	"Partitions per broker":              {capacity.Replicas},

	"Records that wait for their key, per group and partition":   {capacity.QueueWaiting},
	"Producer state of a leader, its follower replicas included": {capacity.UserProducers, capacity.StateMemory},

	"sluice.memory.limit.bytes":             {capacity.StateMemory},
	"sluice.partition.max.producers":        {capacity.PartitionProducers},
	"sluice.schema.registry.user.max.bytes": {capacity.UserSchemas},
	"sluice.user.max.bytes":                 {capacity.UserState},
	"group.share.max.share.sessions":        {capacity.ShareSessions},
	"group.max.size":                        {capacity.GroupMembers},
	"group.consumer.max.size":               {capacity.GroupMembers},
	"group.share.max.size":                  {capacity.GroupMembers},
	"group.streams.max.size":                {capacity.GroupMembers},
	"max.connections":                       {capacity.Connections},
	"max.connections.per.ip":                {capacity.Connections},
	"max.connections.per.ip.overrides":      {capacity.Connections},
}

// unwatched has patterns for the other rows and settings, by the reason for which they need no warning.
var unwatched = map[string][]string{
	"a time or a rate": {
		`\.ms$`, `\.per\.second$`, `\.rate$`, "failed.logins", "^Wait for", "^Time to", "^One throttle", "^Audit events",
		"^Name lookup",
	},
	"the size of one request or value": {
		`(message|fetch|request|metadata)(\.max)?\.bytes$`, "receive.size", "partition.size.limit", "delivery.count.limit",
		`streams\.max\.\w+\.replicas`, "^Batch size", "any other string", " one (request|OffsetFetch|scrape)",
		"retention.acked.groups", "^Request during", "^OAuth key set", "^Topic name", "^Replicas of a partition",
	},
	"it follows the running clients and their backlog, and may be full on purpose": {
		"record.locks", "^Subscriptions and assignments", "^Queued requests",
		"^Records in flight", "^Rolled segments", "^Pending requests", "^Batches with acks=0",
	},
	"it paces the balancer, and rejects nothing": {
		"^(copies|bytes|brokers) that (a broker|it) sends",
	},
	"the broker replaces or omits entries, and rejects nothing": {
		"audit.log.max", "pending.members", "http.max.connections", "max.open.files", "wal.max.bytes", "index.size.max",
		"cache.slots", "between.snapshots", "^Issued member ids", "^Topic deletions", "^Partitions with", "^Offsets with",
	},
}

func read(t *testing.T, name string) string {
	t.Helper()
	text, err := os.ReadFile(root + name)
	if err != nil {
		t.Fatal(err)
	}
	return string(text)
}

func find(pattern, text string) (found []string) {
	for _, match := range regexp.MustCompile(pattern).FindAllStringSubmatch(text, -1) {
		found = append(found, match[1])
	}
	return found
}

func TestEveryDocumentedLimitIsWatchedOrExempt(t *testing.T) {
	// The section on memory is about single requests.
	page, _, _ := strings.Cut(read(t, "docs/reference/limits.md"), "\n## Memory\n")
	page = regexp.MustCompile(`.*\n\| ---.*`).ReplaceAllString(page, "")
	rows := find(`(?m)^\| (.+?) \|`, page)
	settings := find("(?m)^\\| `([a-z.]*(?:max|limit)[a-z.]*)` \\|", read(t, "docs/reference/settings.md"))
	names := slices.Concat(rows, settings)

	var patterns []string
	for _, some := range unwatched {
		patterns = append(patterns, some...)
	}
	exempt := regexp.MustCompile(strings.Join(patterns, "|"))
	for _, name := range names {
		if watched[name] == nil && !exempt.MatchString(name) {
			t.Errorf("%q: if this limit fills over time, report it through package capacity; otherwise exempt it here", name)
		}
	}
	for name := range watched {
		if !slices.Contains(names, name) {
			t.Errorf("%q is no longer documented", name)
		}
	}
}

func TestEveryLimitHasAWarningAndIsDocumented(t *testing.T) {
	declared := find(`Limit = "(\w+)"`, read(t, "kafkaproto/capacity/capacity.go"))
	if len(declared) != len(limits) {
		t.Errorf("%d limits are declared, and %d have a warning", len(declared), len(limits))
	}

	page := read(t, "docs/reference/limits.md")
	for _, name := range declared {
		if !strings.Contains(page, "`"+name+"`") {
			t.Errorf("the limits page lacks %s", name)
		}
	}
}
