// Package quota defines client quotas as Kafka does: their kinds, the entities that they apply to, valid values and
// the order of precedence. Package meta stores them, and each broker enforces them.
//
// The package has no state and starts no goroutines.
package quota
