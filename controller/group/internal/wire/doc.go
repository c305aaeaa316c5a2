// Package wire encodes and decodes the primitive types of the records in __consumer_offsets.
package wire
