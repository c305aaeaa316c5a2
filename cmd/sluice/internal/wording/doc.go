// Package wording formats counts, sizes and suggestions for messages. It starts no goroutine.
package wording
