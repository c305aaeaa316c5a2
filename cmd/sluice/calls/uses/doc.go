// Package uses declares a broker's client history as it is stored and sent: its rows, queries and reports. Package
// clienthistory records it.
//
// Goroutines: none.
package uses
