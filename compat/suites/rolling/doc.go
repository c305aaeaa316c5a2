// Package rolling restarts the brokers of a cluster one after the other, as docs/reference/cluster.md says, while
// clients with their default settings write and read, and measures what those notice.
//
//	for each broker:  /api/v1/safe-to-restart is 200 ─▶ SIGTERM ─▶ start ─▶ /readyz is 200
//	meanwhile:        a producer, a group of consumers ─▶ errors, and the longest silence of each partition
//
// The amount is a number of rounds over all brokers. Goroutines: the clients' own, which end with the test.
package rolling
