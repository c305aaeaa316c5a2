// Package host is what a broker offers to its features. A feature is a folder under broker/features and a row of
// features.All. It gets an Env when it starts, and returns a Part that reports its problems and metrics.
//
// A feature runs its background work in Env.Tasks and calls other brokers through a Method. It then stops with the
// broker, works the same on a single-node broker, and runs in the simulator.
//
// Goroutines: those of each feature's Tasks. Parts.Close waits for them, and for the feature's peer handlers.
package host
