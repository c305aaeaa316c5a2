// Package batchtest builds small, valid batches that decompress to a very large size, for tests of
// memory limits. Building one takes time and memory in proportion to its compressed size.
package batchtest
