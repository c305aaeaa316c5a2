package segment

import (
	"errors"
	"io"
	"testing"
	"testing/iotest"

	"github.com/sluicelog/sluice/log/vfs"
)

// A range reads its own bytes and no others, from a file and from memory.
func TestRangeReadAt(t *testing.T) {
	f, err := vfs.Create(vfs.Memory(), "/file")
	if err != nil {
		t.Fatal(err)
	}
	if _, err := f.WriteAt([]byte("..batches.."), 0); err != nil {
		t.Fatal(err)
	}
	released := 0
	for _, r := range []Range{{File: f, Pos: 2, Len: 7}, BufferRange([]byte("batches"), 0, 1, func() { released++ })} {
		part := r.Slice(1, 4)
		whole := iotest.TestReader(io.NewSectionReader(&r, 0, 7), []byte("batches"))
		if err := errors.Join(whole, iotest.TestReader(io.NewSectionReader(&part, 0, 4), []byte("atch"))); err != nil {
			t.Error(err)
		}
		if n, err := part.ReadAt(make([]byte, 9), 1); n != 3 || !errors.Is(err, io.EOF) {
			t.Errorf("a read past the end returned %d, %v", n, err)
		}
		if file, pos := r.Sendfile(); file != nil || pos != 0 {
			t.Errorf("Sendfile returned %v, %d without a file of the operating system", file, pos)
		}
		part.Release()
		r.Release()
		r.Release()
	}
	if released != 1 {
		t.Errorf("the buffer was released %d times", released)
	}
}
