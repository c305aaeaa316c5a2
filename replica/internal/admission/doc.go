// Package admission decides when a leader may append a batch, so that writes are accepted at the rate at which they become
// durable. docs/contributing/admission.md gives the reasons.
//
//	Request ─┬─ there is room, or the writer is light ─┬─► Appended ─┬─► Synced     frees the window of the disk
//	         └─► fair queue ──► Granted ───────────────┘             └─► Committed  frees the window of the route
//
// Invariants:
//
//	M1  A window holds exactly the bytes of its tickets that are granted and not yet durable.
//	M2  A window that is empty admits a ticket of any size.
//	M3  Every ticket is granted by its deadline. None is ever rejected.
//	M4  A log that does not commit leaves the window of its route, and a dropped log leaves both.
//	M5  A disk counts as slow only after followers have committed several times its rate (comparison.go).
//	M6  One-way tickets exceed a window only by what its resource has shown to complete within a Burst (burst.go).
//	    Once they are committed, they exceed that of the disk by at most stoppingBursts and maxEarned more.
//
// The machine is pure: it has no clock, lock or goroutine. Times are on the caller's monotonic clock.
package admission
