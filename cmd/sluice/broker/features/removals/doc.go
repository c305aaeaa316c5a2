// Package removals ends the delay of removed settings after removal.Delay, and reports the topics that will then
// delete more. controller/meta/removal.go has the rule.
//
// Every broker watches the time, and the controller ignores a repeated command. A clock that is wrong only prolongs the delay.
//
// Goroutines: one loop, which is idle while no removal waits.
package removals
