// Package txns inspects and ends transactions.
// It follows the rules of package service and starts no goroutine.
package txns
