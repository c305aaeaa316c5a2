// Package wording formats counts, sizes and suggestions for messages, and escapes control characters. It starts no goroutine.
package wording
