// Package roundtrip adapts operations to the distance between a client and its cluster. A context carries the measured round
// trip. Without a measurement, limits keep their value and Map works through its items one at a time.
//
// Goroutines: those of Map and Together, which wait for them.
package roundtrip
