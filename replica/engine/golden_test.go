package engine

import (
	"encoding/binary"
	"fmt"
	"os"
	"strings"
	"testing"
	"testing/synctest"
)

// TestGoldenReassignment pins the configuration changes of a partition reassignment, and the header of a snapshot stream.
func TestGoldenReassignment(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFabric(t, 4)
		defer f.close()
		f.open(Spec{Replicas: on(1, 2, 3)})
		p := f.leader()
		mustCommit(t, p, "value")
		f.open(Spec{Replicas: on(1, 2, 3, 4), Adding: on(4), Removing: on(3), First: []uint64{10, 20, 30}})
		wantPlaced(t, f, 1, on(1, 2, 4))

		var got strings.Builder
		for _, e := range p.log.RaftStorage().ConfEntries(0) {
			fmt.Fprintf(&got, "change %x\n", e.Data)
		}

		request := append([]byte{1}, p.id.Topic[:]...)
		request = binary.BigEndian.AppendUint32(request, uint32(p.id.Partition))
		request = binary.BigEndian.AppendUint64(request, 40)
		stream, err := f.brokers[0].engine.Stream(t.Context(), 4, request)
		if err != nil {
			t.Fatal(err)
		}
		defer stream.Close()
		header, err := readSized(stream, snapLimit)
		if err != nil {
			t.Fatal(err)
		}
		fmt.Fprintf(&got, "snapshot %x\n", header)

		want, err := os.ReadFile("testdata/level13/reassignment.txt")
		if err != nil || got.String() != string(want) {
			t.Errorf("the encoding has changed, which needs a new feature level (docs/contributing/format-changes.md): %v\n%s", err, &got)
		}
	})
}
