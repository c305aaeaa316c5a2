// Package restore defines RestoreCluster (API key 15003), which restores a cluster or one topic from object storage
// (docs/backup-and-migration/backup.md).
//
// Any broker accepts the request. The body of the request and of the response is one JSON object.
//
// This package starts no goroutine.
package restore
