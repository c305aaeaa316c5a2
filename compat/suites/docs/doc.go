// Package docs keeps the documentation true: parts of it are made from the code, the rest is run.
//
//	api.Supported, GAPS.md                  -> docs/reference/compatibility.md
//	controller/config                   -> docs/reference/settings.md
//	admin.Families                      -> docs/reference/metrics.md
//	the figures of the benchmark page   -> its ratios, and docs/reference/ratios.svg
//	sh blocks of the task pages         -> run against a broker of this build
//
// A generated part stands between two marks in its document:
//
//	<!-- begin NAME: made from the code by make generate -->
//	<!-- end NAME -->
//
// TestGenerated fails when one is not what the code says; with -update it is written instead.
//
// A text block directly after an sh block must show all that the commands print, on both streams. It marks an omission with "…".
//
// TestReadme runs what needs kcat where kcat is installed, and with SLUICE_README also what needs a
// JVM or modules from outside; its value may name a folder with Kafka's kafka-*.sh.
//
// Goroutines: none of its own; the tutorial's test runs shells and one broker, and ends them.
package docs
