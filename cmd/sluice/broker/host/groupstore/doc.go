// Package groupstore writes the positions of groups through this broker's coordinators, and waits for the outcome. A mirror
// and a restore use it for positions that come from another cluster, so it stores no leader epochs.
//
// This package starts no goroutine.
package groupstore
