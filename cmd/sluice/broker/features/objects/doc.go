// Package objects connects object storage to a broker (docs/backup-and-migration/tiering.md, docs/backup-and-migration/backup.md).
//
//	ownership     keeps two clusters from writing one prefix
//	tiering       uploads partitions
//	transit       carries Raft's appends between racks
//	backup        backs up the metadata and restores a cluster
//	remoteadmin   status, verification, problems and metrics
//	objectstore   the clients
//
// The logs read objects while they recover, so a Storage exists before any feature starts. The features Uploads and
// Backups then complete it.
//
// Goroutines: one loop that reports bad objects to the leaders, besides those of the packages above.
package objects
