// Package isolate runs a test of whole brokers on the virtual time of testing/synctest, in a process of its own.
//
// The process is needed because the memory budget and pooled codecs are process-wide, and a bubble's channels cannot be
// shared. A panic or a stopped clock therefore fails only one test.
//
// The clock starts at the real time, and advances only while every goroutine waits for a channel, a condition or a timer. So:
//   - A test must not use a real socket; see package memnet. Waiting for a subprocess stops the clock, so it must end by itself.
//   - A loop must sleep or use the network.
//   - No goroutine may wait for a mutex whose holder waits for the clock. franz-go needs the build tag synctests for that.
//   - t.Run and t.Parallel are not available inside. Call Test in each subtest.
//
// Keep, Log and SkipUnlessRequired serve tests on real time too.
//
// Goroutines: two watch the clock, and end with the process.
package isolate
