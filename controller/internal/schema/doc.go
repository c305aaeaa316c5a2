// Package schema inspects the Go types that the controller encodes as JSON: metadata records, forwarded
// commands and their results.
//
// A struct field that was added after its type declares its feature level with a tag:
//
//	Owner string `json:"owner,omitempty" level:"3"`
//
// Check rejects a value that cannot be encoded at the finalized level. Fields lists the fields that exist
// at a level, which tests compare with golden files. This package starts no goroutine.
package schema
