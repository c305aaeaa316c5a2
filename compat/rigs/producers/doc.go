// Package producers runs the producers of seven client libraries at once, each with no setting but the address, and counts
// what they lose, repeat and reorder. It works on any cluster, so it compares Sluice with earlier releases and with Kafka.
//
//	programs := producers.Install(t)
//	load := programs.Start(t, seeds, "kill")
//	... faults ...
//	wrong := load.Finish().Violations(producers.LosesNothing(producers.AcksAll))
//
// Each producer writes 200 numbers a second, with 60 keys, to a topic of its own that has six partitions and no setting. The
// programs are those of compat/suites/drill, whose package comment describes their input and output.
//
// Goroutines: one that writes the numbers, and one that reads the output of each program. Finish, or else the test's cleanup,
// ends the programs and waits for the goroutines.
package producers
