// Package limit holds the rules for the topics whose names begin with a prefix: their total of partitions, their least
// number of replicas, and the range or the allowed values of any topic setting.
//
// Every matching prefix's total applies. For the replicas and for each setting, the longest prefix that names it wins.
// A Checker judges a change, and not a state: a topic that breaks a limit may stay as it is, or move towards the limit.
// Nothing here changes a value.
//
// This package starts no goroutine.
package limit
