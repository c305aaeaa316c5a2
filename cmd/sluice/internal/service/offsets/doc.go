// Package offsets parses offset expressions and resolves them against the logs.
// It follows the rules of package service and starts no goroutine.
package offsets
