// Package queues lists share groups and redrives their dead letters.
// It follows the rules of package service and starts no goroutine.
package queues
