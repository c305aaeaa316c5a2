// Package iolock has the mutex for a lock whose holder may wait for the disk.
//
// It is sync.Mutex, except with the build tag synctests. The clock of testing/synctest stands still while a goroutine waits
// for a sync.Mutex, so a test could not delay a sync under such a lock.
//
// Goroutines: none.
package iolock
