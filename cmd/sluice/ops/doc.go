// Package ops is the base of the operations that the command line, the HTTP API and the console share. Each
// subpackage covers one subject.
//
// An operation uses only the Kafka protocol, so the brokers authorize and audit it as the client's principal. It
// retries retriable errors until its context ends, prints nothing, and returns errors that KindOf classifies. The JSON
// tags of its result are the public format of the command line and the HTTP API. A destructive operation has a Plan
// function that reports its effect and changes nothing.
//
// Goroutines: those of the Kafka client, and those of independent requests, for which an operation waits.
package ops
