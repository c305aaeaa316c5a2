package upkeep

import "github.com/sluicelog/sluice/kafkaproto/capacity"

const (
	fewerProducers = `find the client with "sluice cluster clients producer_ids" and let it reuse its producers, ` +
		"lower producer.id.expiration.ms, or raise "
	freeState = `free what is unused (see "Limits per user" in "sluice docs reference/limits"), or raise `
)

// limits has the words of each limit's warning.
var limits = map[capacity.Limit]struct {
	what, remedy     string
	perNode, perUser bool
}{
	capacity.PartitionProducers: {
		what:   "the producer ids of a partition",
		remedy: fewerProducers + "sluice.partition.max.producers",
	},
	capacity.UserProducers: {
		what: "a user's producer ids", perNode: true, perUser: true,
		remedy: fewerProducers + "sluice.user.max.bytes or sluice.memory.limit.bytes",
	},
	capacity.UserState: {
		what: "a user's state", perNode: true, perUser: true,
		remedy: freeState + "sluice.user.max.bytes; for share sessions, raise group.share.max.share.sessions",
	},
	capacity.StateMemory: {
		what: "the state of all users", perNode: true,
		remedy: freeState + "sluice.memory.limit.bytes",
	},
	capacity.Replicas: {
		what: "replicas", perNode: true,
		remedy: "delete unused topics, add brokers, or raise the open file limit (ulimit -n)",
	},
	capacity.GroupMembers: {
		what:   "the members of a group",
		remedy: "close unused members, or raise that setting",
	},
	capacity.ShareSessions: {
		what: "share sessions", perNode: true,
		remedy: "close unused share consumers, or raise group.share.max.share.sessions",
	},
	capacity.SharePartitions: {
		what: "share partitions", perNode: true,
		remedy: "delete unused share groups, or add brokers",
	},
	capacity.StoredSharePartitions: {
		what: "the share partitions of one coordinator partition", perNode: true,
		remedy: "delete unused share groups",
	},
	capacity.QueueMemory: {
		what: "the unfinished records of queues", perNode: true,
		remedy: "finish the waiting records, or raise sluice.memory.limit.bytes",
	},
	capacity.QueueWaiting: {
		what:   "the records of a queue partition that wait for their key",
		remedy: "finish the records that hold up their keys, or add consumers",
	},
	capacity.Connections: {
		what: "connections", perNode: true,
		remedy: "look for a connection leak in that client, or raise the limit",
	},
	capacity.MetadataSnapshot: {
		what: "the size of a metadata snapshot", perNode: true,
		remedy: "delete unused topics, ACLs and schemas",
	},
	capacity.ACLs: {
		what:   "ACLs",
		remedy: "delete unused ACLs, or replace them with prefixed ones",
	},
	capacity.ScramUsers: {
		what:   "SCRAM users",
		remedy: "delete unused users",
	},
	capacity.Quotas: {
		what:   "quotas",
		remedy: "delete unused quotas, or replace them with a default",
	},
	capacity.Tokens: {
		what:   "delegation tokens",
		remedy: "expire unused tokens",
	},
	capacity.UserTokens: {
		what: "a requester's delegation tokens", perUser: true,
		remedy: "expire unused tokens",
	},
	capacity.Subscriptions: {
		what:   "subscriptions to client metrics",
		remedy: "delete unused subscriptions",
	},
	capacity.Mirrors: {
		what:   "mirrors",
		remedy: "delete promoted mirrors",
	},
	capacity.MirrorACLs: {
		what:   "the ACLs of a mirror",
		remedy: "delete unused ACLs at the source, or divide the topics among several mirrors",
	},
	capacity.GroupSettings: {
		what:   "the settings of all groups",
		remedy: "delete the settings of unused groups",
	},
	capacity.UserGroupSettings: {
		what: "a user's group settings", perUser: true,
		remedy: "delete the settings of unused groups, or raise sluice.user.max.bytes",
	},
	capacity.UserTopics: {
		what: "a user's topics and partitions", perUser: true,
		remedy: "delete unused topics, or raise sluice.user.max.bytes",
	},
	capacity.Schemas: {
		what:   "schemas",
		remedy: "delete unused subjects permanently",
	},
	capacity.UserSchemas: {
		what: "a user's schemas", perUser: true,
		remedy: "delete unused subjects permanently, or raise sluice.schema.registry.user.max.bytes",
	},
}
