// Package timerslack lets Linux delay the timers of a broker's threads, so that they wake less often.
//
// While any goroutine runs or waits for the disk, the Go runtime's monitor thread sleeps for only 20 µs at a time, plus
// its timer slack. Under a light load, these wake-ups cost as much CPU as the syncs. The slack also delays the runtime
// when it moves work to an idle thread. docs/contributing/decisions.md has the trade-off.
//
// Goroutines: none.
package timerslack
