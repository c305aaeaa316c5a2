// Package zones tests clusters whose brokers are in several racks: preferred racks for leaders, and replication through
// the bucket. Tests in a bubble use a store in memory, whose requests take 100 to 200 ms. The test on the binary uses the
// emulators of the three clouds' stores.
//
// Goroutines: each test waits for its own.
package zones
