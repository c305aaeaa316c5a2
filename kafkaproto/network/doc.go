// Package network lets a test replace the kernel's TCP for one broker or command, so that a cluster runs inside
// testing/synctest. Wherever a Network is an option, nil means the kernel. Its timeouts give the lookup of a name a
// limit of its own, because one silent name server delays a lookup by more than most connections may take.
//
// The package starts no goroutines.
package network
