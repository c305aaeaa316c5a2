// Package topics lists, describes, creates, trims and deletes topics.
// It follows the rules of package ops and starts no goroutine.
package topics
