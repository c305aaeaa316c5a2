// Package coverage checks that a list of groups or transactions is complete.
//
// Each broker lists the shards (partitions of an internal topic) that it coordinates at that moment. A shard that moves or
// has no leader is therefore in no response, and Kafka's protocol does not show that. If ListGroups or ListTransactions
// has this package's tagged field, a broker confirms each leadership with a majority, and names the shards that it has listed.
//
// Apache Kafka, and a mirror's source before Sluice 0.9, name no shards. A list to which such a broker contributes is accepted unchecked.
//
// Goroutines: none.
package coverage
