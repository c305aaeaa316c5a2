// Package textfile turns the files that people save into text. It drops a byte order mark, decodes UTF-16 that has one,
// and leaves all other bytes unchanged. Records, and secrets that brokers compare with each other, are bytes and must not
// pass through it. It starts no goroutine.
package textfile
