// Package field reads single fields of Avro, Protobuf and JSON Schema records for filters, lookups and key indexes. It
// implements selector.Schemas.
//
//	record ──► frame ──► Source: the writer's schema ──► plan for that schema and path ──► skip to the field ──► text
//
// Invariants:
//
//	FD1  A result depends only on the record and its writer's schema, so every replica gets the same one.
//	FD2  A schema that the Source cannot supply is an error and never a missing field. The error is not cached.
//	FD3  For a payload that the format's library decodes, the result is that library's value.
//	FD4  A read takes time linear in the payload for a given path. It allocates only for a schema that the reader has not
//	     met, for an Avro duration, and for JSON with escapes or repeated members.
//
// The package starts no goroutine.
package field
