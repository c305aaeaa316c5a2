// Package units parses the durations that users type, and converts and adds values without overflow. It accepts
// everything that the CLI and the console print, and rejects a spelling that has two common meanings. It starts no
// goroutine.
package units
