package main

import (
	"runtime"
	"runtime/debug"
	"runtime/metrics"
	"testing"
)

func TestCollectorReturnsToItsDefault(t *testing.T) {
	t.Setenv("GOGC", "")
	defer debug.SetGCPercent(debug.SetGCPercent(100))
	postponeCollection()

	percent := []metrics.Sample{{Name: "/gc/gogc:percent"}}
	for range 1000 { // Cleanups run on a goroutine of their own.
		runtime.GC()
		metrics.Read(percent)
		if percent[0].Value.Uint64() == 100 {
			return
		}
	}
	t.Errorf("GOGC stays at %d", percent[0].Value.Uint64())
}
