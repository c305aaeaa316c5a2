// Package drill measures how long applications wait when a broker of Sluice or Apache Kafka fails. The script run installs the
// clients and starts the test, which needs root:
//
//	make drill DRILL="-systems kafka,sluice -faults kill,isolate -apps '^(java|sarama)$'"
//
// Each fault gets a new cluster, with a network namespace for each broker. Broker 3 fails. It leads one of the three partitions
// of each application, coordinates its group and transactions, and is its first bootstrap server. -roles selects among these.
// The faults hung-log and slow-disk need a load to matter, so they add one of 1 MiB/s. Kafka has no volume for the first.
//
// An application writes to its own topic and reads it in a group. Its name is a client, followed by options after dots:
//
//	all    has no other option
//	single has one leader for all partitions, so its producer needs only that broker
//	batch  sends to all three partitions in one call, and repeats a failed call itself
//	rack   reads from the rack of broker 3
//	848    uses the consumer group protocol of KIP-848
//	share  reads in a share group
//	view   reads NAME.out, a view of its topic
//	txn    writes in transactions, and reads committed records
//	tuned  has the settings of docs/develop/failures.md
//
// Otherwise clients have their defaults, but every option implies acks=all. The default is acks=0 in kafka-go, and acks=1 in
// sarama and aiokafka. Only those three may lose records, and the wait for a lost record ends when a later one is read.
//
// After the fault, broker 3 leads its partitions again. Each application must then write and read new records in every
// partition, and have read all earlier ones.
//
// One program runs all applications of a language. Its arguments are the bootstrap servers, and NAME,GROUP,TRANSACTIONAL_ID
// for each application. For each number N on its standard input, every application sends N to partition N modulo 3. The
// program prints "NAME sent N", "NAME failed N ERROR" and "NAME read N", and exits at the end of its input.
//
// Package compat/rigs/producers runs the same programs with the option keyed. Such an application only writes, in the order of
// its input and with N modulo 60 as the key. Its client has no setting but the address, so it also chooses the partition.
// The loads of the benchmark share the scripts in apps and those Go producers; see apps/start.
//
// Goroutines: one that writes the numbers, and one that reads the output of each program. The test's cleanup waits for them.
package drill
