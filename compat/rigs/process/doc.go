// Package process runs sluice for a test: as the built binary on the kernel's network, or inside the test's process while
// package bubble has installed a World. Tests that use only this package for commands and connections run both ways.
//
// Each started command has one goroutine, which ends with the command.
package process
