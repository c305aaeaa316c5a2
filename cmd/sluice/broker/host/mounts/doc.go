// Package mounts answers questions about the mount table of this process: which mount holds a path, and whether the
// process runs in a container. The answers are pure functions of the table.
//
// Goroutines: none.
package mounts
