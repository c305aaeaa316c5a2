// Package keyforms maps a key, as `sluice consume` prints it, to the bytes that a topic may store for it.
//
// A key with a schema has one form for each schema that can encode it, and compaction treats them as different keys.
// The text itself is always a form. The registry is needed only if a stored key names a schema.
//
// It starts no goroutine.
package keyforms
