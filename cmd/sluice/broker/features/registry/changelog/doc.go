// Package changelog moves schemas between registries through a topic in the format of _schemas: one partition of JSON
// keys and values, compacted. The leader of the partition does the work.
//
//	followed topic ──► replay ──► one command, with the next offset ──► image ──► difference ──► _sluice_schemas
//
// The registry follows the topic that sluice.schema.registry.follow.topic names, or else _sluice_schemas while a mirror
// writes it. It publishes to _sluice_schemas unless it follows that topic.
//
// Invariants:
//
//	L1  A replayed record and its offset are stored by one command, which fails if another broker has replayed meanwhile.
//	L2  A record that would rebind an id, or that cannot be read, is skipped and reported. It never stops the replay.
//	L3  A new leader compares the whole topic with the image before it publishes, so no change is lost in a failover.
//	L4  Hidden definitions are published too, so that a standby neither lacks them nor issues their ids again.
//	L5  A schema that the metadata has lost stays in the topic, from which an operator can replay it.
//	L6  Each step of a replay needs the permissions of its author, and each change has an audit event.
//
// A broker runs one loop from the first image that has schemas or follows a topic.
package changelog
