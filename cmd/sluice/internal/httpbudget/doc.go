// Package httpbudget charges HTTP requests to the memory budget. Package httpserver passes every handler through
// Wrap, so a new route is covered without code of its own:
//
//   - A body is charged at the handler's first read, so a caller that fails to log in holds nothing. If the pool has no
//     room in time, the read fails and the client receives status 503, whatever the handler responds.
//   - A large write is charged until the client has read it. If the pool is overdrawn, a GET receives 503 instead.
//   - A client that stalls while the pool is full is disconnected.
//
// A handler still limits its body with LimitBody. If it builds a large result, it does so inside
// memory.HoldFrom(r.Context()).Run, or it streams the result in small writes.
//
// The package starts no goroutines.
package httpbudget
