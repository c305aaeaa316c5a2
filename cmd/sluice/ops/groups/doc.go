// Package groups reports the lag of groups, resets their offsets, removes their members and deletes them.
// It follows the rules of package ops and starts one goroutine per broker in Stuck, which waits for them.
package groups
