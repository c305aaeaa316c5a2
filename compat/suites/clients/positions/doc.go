// Package positions checks which records a group receives, with Java, librdkafka, franz-go, sarama, Kafka Streams and a
// sink of Kafka Connect, in each of their group protocols. One table has the groups that must keep their place, and the
// bystanders, whose start the broker must leave to their policy. A further test moves a group with MirrorMaker 2.
//
// The table also has the results of release 0.13, and expects those of a binary below feature level 14:
//
//	compat/run positions
//	SLUICE_BIN=$(compat/release.sh f2f97b96) compat/run positions
//
// Each language has one program, which runs many readers at once. It takes these lines on standard input:
//
//	start ID CLIENT PROTOCOL BROKERS GROUP TOPICS POLICY MODE
//	stop ID
//
// TOPICS is a list with commas, or a pattern that begins with ^. POLICY is the value of auto.offset.reset. In the MODE
// "commit", a reader commits the records that it has received, and no other partition. In "read" it never commits. In
// "monitor" it joins no group, and reports the committed offsets of partitions 0 and 1 as records. The program prints:
//
//	ID record VALUE
//	ID error TEXT
//	ID stopped
//
// Goroutines: one for each program reads its output, until the test's cleanup ends the program.
package positions
