// Package task gives background work an owner. A Group runs tasks and loops, and Close cancels them and waits.
//
// The same code runs in a deterministic simulation, where a Scheduler replaces goroutines with coroutines. The context
// of a task carries that scheduler. A task must therefore block only in Await, Sleep and Parallel, hold no lock
// meanwhile, and pass them a context that derives from its own.
//
// Goroutines: one for each running task or step of a loop. An idle loop has none.
package task
