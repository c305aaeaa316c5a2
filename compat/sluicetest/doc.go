// Package sluicetest runs real Sluice brokers inside a Go test's process.
//
//	c := sluicetest.New(t, sluicetest.Nodes(3), sluicetest.Topic("orders", 6))
//	client := c.Client(kgo.DefaultProduceTopic("orders"))
//	c.Kill(1)
//	c.Restart(1)
//
// Brokers have the node IDs 1 to n. They listen on free loopback ports and store their data in a temporary directory,
// and keep both across restarts. They stop when the test ends and leave no goroutines behind. If the test has failed,
// the end of each broker's log is printed.
//
// The brokers run the same code as the binary, but never sync files. Two defaults differ:
// group.initial.rebalance.delay.ms is 0, and default.replication.factor is the number of brokers, at most 3.
//
// Methods report failures with t.Fatal, so call them from the test's goroutine.
package sluicetest
