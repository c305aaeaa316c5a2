// Package volumes reports the file systems of the data directory and of sluice.wal.dir: their size and free space as
// metrics, and as warnings a disk that is filling up and a write-ahead log without a volume of its own.
//
// Survey finds the directories whose contents will vanish. Only sluice serve calls it: a program that embeds a broker
// has chosen the directory itself, usually for a test.
//
// Goroutines: one loop takes the samples, so that a file system that hangs blocks neither a scrape nor a health check.
package volumes
