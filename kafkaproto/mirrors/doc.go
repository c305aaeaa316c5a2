// Package mirrors defines Mirrors (API key 15001), which manages the mirrors of a cluster, and its client. A mirror
// copies topics from another Kafka-protocol cluster and keeps their offsets (docs/backup-and-migration/migrate.md).
//
// Any broker accepts the request. The body of the request and of the response is one JSON object.
//
// This package starts no goroutine.
package mirrors
