// Package chaos has clusters of three and five real brokers live through faults, under load, and checks
// what the clients saw (package history).
//
//	             ┌─ kill -9, SIGSTOP, SIGTERM, a full, lost or unreadable disk, brokers that come and go
//	             ▼
//	broker 1 ── cut ── broker 2          clients: writers, members of a group, a reader,
//	     \                /              and topics that are made, written, read and deleted
//	     cut            cut                     │
//	        \ broker 3 /                        ▼
//	                                     history.Check, and every partition writes again in time
//
// TestDedicatedControllers has three controllers and three brokers. It, TestThree and TestFive also run a queue: two
// share groups, whose consumers are killed while they hold records, on
// a topic with acked retention. Package queuecheck checks its history.
//
// TestJava runs the applications of the directory java, and checks their history with packages history and transactions.
//
// TestDefaultProducers runs seven clients with default settings (package producers) through moves of leadership, graceful
// restarts, network partitions and kills. `-args -system=kafka` measures Apache Kafka instead, and `-system=COMMIT` a release.
//
// TestThree tiers all its topics to a directory, which one fault makes unavailable. It checks the history once the records
// have left the disks, and again on a new cluster that is restored from that directory.
//
// TestMachineFaults gives each broker a machine: ext4 or XFS on a device that can lose power (package volume), and a wall
// clock of its own (cluster.Clock). The tests named …Alone show on a single broker that those faults take effect.
//
// TestLongRun spares one broker every restart for two hours, and requires that what it holds levels off.
//
// A network of the kernel lies between the brokers, each in a namespace of its own; where that is not
// allowed they reach each other through proxies of the test's. Either loses what one end sends to another,
// one way or both, and tells nobody.
//
// While a fault stops the writes, sluice cluster health must name a problem. At the end it must list none.
// TestHealthExplainsLongFaults stops them for the full 20 s that health may take.
//
// The amount is a number of seconds (make chaos, make soak). The seed decides which faults come, in which
// order and for how long; what they meet is up to the machine. `-args -faults=REGEXP` narrows them down.
// When no write is taken in time, what each broker takes for true is logged and the brokers end with the
// stacks of their goroutines; `go test -artifacts` keeps their logs.
//
// Goroutines: the test's own does the faults, in part by goroutines that it waits for; one makes topics
// come and go (churn); those of package history; those of the proxies, which end with the test.
package chaos
