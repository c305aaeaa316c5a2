// Package groups reports the lag of groups, resets their offsets and deletes them.
// It follows the rules of package service and starts no goroutine.
package groups
