// Package queues tests group protocols and queues with real clients, on clusters in a bubble. The tests that signal a
// command or a job's program, or that need a job's program to take time, run on the built binary.
package queues
