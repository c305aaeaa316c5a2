// Package classic implements the classic group protocol: JoinGroup, SyncGroup, Heartbeat and LeaveGroup.
//
// The log holds the last complete generation of each group. A rebalance in progress is lost when the coordinator moves,
// and its members rejoin, as with Kafka.
package classic
