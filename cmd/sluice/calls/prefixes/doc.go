// Package prefixes has the queries and results of the calls about limits by prefix. A limit is changed through
// IncrementalAlterConfigs, with the resource type meta.ResourceLimit.
//
// Goroutines: none.
package prefixes
