// Package site is the rig of the end-to-end tests. A Site is a cluster from compat/rigs/cluster, on the binary or in a bubble, with the
// operations that those tests share: run the sluice command, connect a client, poll for a condition, produce and verify
// numbered records, and damage a data directory.
//
//	s := site.Start(t, 3, "sluice.balancer.enable=false")
//	s.Sluice("topic create t -p 1 -r 3")
//	s.Produce("t", 0, 100)
//	s.Leader("t").Kill()
//	s.Holds("t", 0, 100)
//
// Brokers are numbered from 1. To give each broker its own binary, use New, Broker.SetBinary and Site.Start.
// A method without an error result fails the test, so only the test's goroutine may call it. Patience bounds every wait.
//
// Goroutines: none.
package site
