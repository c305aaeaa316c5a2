// Package controller is the folder of who owns what: the metadata of the cluster, its
// configuration, and the coordinators that keep their state in internal topics.
//
//	removal    removed settings that still keep records                                 (pure)
//	config     one registry of configuration keys; layers, sources, typed views        (pure)
//	placement  which broker keeps what: new partitions, and the balancer's plans          (pure)
//	meta       records, Image, commands, one Apply: the metadata state machine          (pure)
//	quorum     meta on its own log, durable before an answer; publishes Images
//	balancer   has the active controller look after the cluster
//	coord      one shard = one pure machine over one partition of an internal topic
//	group      consumer groups on coord
//	share      queues: share partitions, and their state on coord
//	acl        ACLs and their evaluation
//	quota      client quotas and their precedence
//	limit      the partitions, replicas and settings that the topics of a prefix may have
//	usage      the memory that each user's groups, offsets and sessions take
//
// Imports go left only: removal <- config, placement <- meta <- quorum <- balancer, coord <- group.
//
// This package holds no code and starts no goroutine.
package controller
