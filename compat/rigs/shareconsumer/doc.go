// Package shareconsumer is a franz-go share consumer that reports its deliveries in the form that queuecheck checks.
// The chaos tests and the combination test use it.
//
// Goroutines: those of the client, which end with Close or Kill.
package shareconsumer
