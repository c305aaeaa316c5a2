// Package records produces, looks up and filters records.
// It follows the rules of package ops and starts no goroutine.
package records
