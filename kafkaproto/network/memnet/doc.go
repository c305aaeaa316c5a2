// Package memnet is a TCP network in memory, for use inside testing/synctest.
//
// Each process of a test is a Host. All hosts share the loopback addresses, as the processes of one machine do. Bytes take
// Latency to arrive, so that a client in a loop lets the clock advance, and a fault can find requests in flight.
//
// The network of franz-go's kfake does not fit: it has no hosts to kill or separate, and no latency.
//
// Goroutines: none but the timers'.
package memnet
