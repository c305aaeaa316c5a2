// Package crash kills the real broker under load, again and again, fills its disk, and checks what its
// clients saw.
//
//	clients of package history ──▶ ┌────────┐ ◀── kill -9 at seeded moments, started again at once
//	                               │ sluice │
//	          history.Check ◀───── └────────┘ ──▶ store.Verify over the files that are left
//
// Goroutines: those of package history. The test's own kills and starts the broker.
package crash
