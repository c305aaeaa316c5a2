// Package remotestorage defines RemoteStorage (API key 15004), which describes, verifies and claims a cluster's
// object storage (docs/backup-and-migration/tiering.md).
//
// A broker describes and verifies the partitions that it leads. The body of the request and of the response is one
// JSON object.
//
// This package starts no goroutine.
package remotestorage
