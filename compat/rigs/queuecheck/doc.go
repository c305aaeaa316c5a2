// Package queuecheck checks what the clients of a queue observed. The queue is one topic with retention.policy=acked,
// consumed by share groups that copy dead letters to another topic. The simulator and the chaos tests record the
// history, and check it once every group has drained the queue.
//
// An acknowledgement without a successful response may or may not have taken effect. The rules allow both, and order
// two events only if one ended before the other began.
//
// Invariants: see Rule.
//
// Goroutines: none.
package queuecheck
