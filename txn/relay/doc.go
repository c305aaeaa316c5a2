// Package relay asks and tells the coordinators of transactional ids for those who speak to any broker: HTTP.
// Clients of Kafka's protocol find the coordinator themselves.
//
//	HTTP ──► Relay ──┬─► coordinator.Service           led here
//	                 └─► Call ──► Handle ──► the same   led elsewhere
//
// A list is put together from all brokers that lead a partition of __transaction_state, in pages that fit a
// call. A partition leader asks the same brokers before it writes a client's marker (marker.go).
//
// Goroutines: one for each broker that a list is asked of; the call that starts them waits for them.
package relay
