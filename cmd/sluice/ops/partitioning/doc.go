// Package partitioning places keys as the common client libraries do, and checks that a new record of a compacted topic
// goes to the partition that has the earlier records of its key.
//
// It follows the rules of package ops. A Placement has its own client.
package partitioning
