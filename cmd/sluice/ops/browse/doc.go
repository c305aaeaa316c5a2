// Package browse reads a topic page by page, forwards or backwards, with an optional filter.
//
// It sends Fetch requests itself instead of using a consumer, because it runs inside a broker: decompression must
// respect the broker's memory limit, and a page must know exactly where each partition has stopped.
//
// Invariants:
//
//	B1  Following Page.Next returns every matching record once, and the records of a partition in offset order.
//	B2  A page holds at most Query.Limit records and 8 MiB, or one larger record.
//
// Read scans a few partitions in parallel and waits for them.
package browse
