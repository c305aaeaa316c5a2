// Package network lets a test replace the kernel's TCP for one broker or command, so that a cluster runs inside
// testing/synctest. Wherever a Network is an option, nil means the kernel.
//
// The package starts no goroutines.
package network
