// Package seaweed starts a real S3 server for a test: SeaweedFS 4.18 or MinIO, on loopback, with static keys.
//
// Only tests and benchmarks import this package. Goroutines: one that waits for the process.
package seaweed
