// Package queues creates, describes and deletes queues, and redrives or discards their dead letters.
// It follows the rules of package ops and starts goroutines only in AddState, which waits for them.
package queues
