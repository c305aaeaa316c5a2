// Package memnet is a TCP network in memory, for use inside testing/synctest.
//
// Each process of a test is a Host. All hosts share the loopback addresses, as the processes of one machine do. Bytes take
// Latency to arrive, so that a client in a loop lets the clock advance, and a fault can find requests in flight.
//
// The networks of kfake and gRPC's bufconn do not fit: they have no hosts to kill or separate, no latency, no half-close
// and no TCP addresses.
//
// Goroutines: none but the timers'.
package memnet
