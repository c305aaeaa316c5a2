// Package load generates produce, consume and end-to-end loads for any Kafka-compatible cluster. Both `sluice bench`
// and the comparison with Kafka in compat/programs/bench use it.
//
// Latency is measured from the moment a record is passed to the client, with this process's monotonic clock. If the
// cluster cannot sustain Options.Rate, the client's buffer fills and Result shows a lower rate.
//
// Goroutines: one per client. All of them have ended when a function returns.
package load
