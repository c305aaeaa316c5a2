package api

import (
	"testing"
	"unsafe"
)

// Each produce request allocates a produceOp, and under a quota a metering. The next size class has 160 bytes.
func TestProduceStateStaysInItsSizeClass(t *testing.T) {
	if size := unsafe.Sizeof(produceOp{}); size > 144 {
		t.Errorf("a produceOp has %d bytes", size)
	}
	if size := unsafe.Sizeof(metering{}); size > 144 {
		t.Errorf("a metering has %d bytes", size)
	}
}
