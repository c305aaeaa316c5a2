// Package txns inspects and ends transactions.
// It follows the rules of package ops and starts no goroutine.
package txns
