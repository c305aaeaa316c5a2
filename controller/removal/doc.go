// Package removal describes settings that a client has removed without a confirmation, and that still keep their records.
// Package meta decides and stores which those are, and package config applies them to a topic's limits.
//
// This package starts no goroutine.
package removal
