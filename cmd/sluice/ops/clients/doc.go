// Package clients reads the client history of all brokers: who does what, and which topics nobody uses.
//
// Every result has a Coverage. An absent row proves nothing unless Coverage.Doubt is empty.
//
// Goroutines: one for each broker, during a call.
package clients
