// Package decode turns keys and values into text for the console and the command line.
//
// A value in Schema Registry framing names its schema by an ID or GUID, at its start or in a record header. A Decoder
// looks that up in a directory and then in a registry, and converts Avro, Protobuf and JSON payloads to JSON. Any other
// value is shown as JSON, text or hex.
//
// Invariants:
//
//	D1  A value that cannot be decoded is shown as hex with the reason. No bytes are dropped silently.
//	D2  Producers choose the IDs and payloads, so the cache, the rate of failed lookups and the size of a decoded
//	    value are bounded.
//	D3  A value is measured on its encoded bytes, and holds a part of the memory budget while it is decoded.
//	D4  Decoders share compiled schemas by content, never by ID, so each uses only schemas that its registry has served.
//
// A Decoder is safe for concurrent use. Its only goroutines are those of HTTP connections, which Close ends.
package decode
