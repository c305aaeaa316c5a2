// Package capacity describes how full the limits are that fill over time.
//
// The code that enforces such a limit has a method that passes its Use to a Sink. The broker samples these methods,
// exports each Limit as a metric, and warns of a Use that is Near.
//
// Goroutines: none.
package capacity
