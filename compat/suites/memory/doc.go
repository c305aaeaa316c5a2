// Package memory tests the built broker under a memory limit, with batches and requests that are
// small on the wire and very large when decoded, and with the requests of package largest. The kernel caps the broker's address space and
// CPU time, and each test checks the peak resident size. The tests need Linux.
package memory
