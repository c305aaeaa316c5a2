// Package envelope has what the APIs with a JSON body share: Mirrors, RestoreCluster and RemoteStorage. Each has only
// version 0, and the body of its request and of its response is one JSON object.
//
// This package starts no goroutine.
package envelope
