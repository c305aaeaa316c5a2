// Package logdirs reports the disk usage of brokers and replicas.
// It follows the rules of package ops and starts no goroutine.
package logdirs
