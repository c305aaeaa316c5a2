// Package scale tests the limits in docs/reference/limits.md and measures how the broker's cost grows with its data. It runs
// the built binary and uses franz-go as the client.
//
// BenchmarkScale loads one broker per workload and size, then measures start-up after SIGKILL, start-up after a
// clean stop, a scrape of /metrics and a lookup by key:
//
//	go test -run '^$' -bench Scale -benchtime 3x ./compat/suites/scale
//
//	workload    1x       10x
//	producers   10,000   100,000   idempotent producers, one record each, on one partition
//	groups      2,000    20,000    groups, each with a different committed offset and some lag
//	topics      500      5,000     topics with one partition and one record
//	records     2 MB     20 MB     size of each of five records
//
// It reports elapsed time, and the CPU time and peak resident memory of the broker process. It runs on
// Linux only. No figure at 10x should exceed ten times the figure at 1x.
//
// BenchmarkBrokers runs 10, 30 and 100 brokers in a bubble. It counts bytes, requests and virtual time, which do not depend on
// the machine:
//
//	go test -tags synctests -run '^$' -bench Brokers -benchtime 1x -timeout 1h ./compat/suites/scale
package scale
