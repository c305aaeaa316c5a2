// Package schematest compares the formats of each feature level with golden files. It starts no goroutine.
package schematest
