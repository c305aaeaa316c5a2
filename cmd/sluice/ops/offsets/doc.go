// Package offsets parses offset expressions and files of saved offsets, and resolves the expressions against the logs.
// It follows the rules of package ops and starts no goroutine.
package offsets
