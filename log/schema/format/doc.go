// Package format parses, prints and compares Avro, Protobuf and JSON schemas, and validates, encodes and frames
// their payloads.
//
// The package does no I/O: a schema can use only the references that the caller passes and the built-in Protobuf
// imports. Every function limits its work by counting steps, so that all brokers get the same result.
package format
