package vfs

import (
	"bytes"
	"os"
	"testing"

	"golang.org/x/sys/unix"
)

// Like XFS, tmpfs can hold and free space after the end of a file.
func TestTakeOverAllocation(t *testing.T) {
	check := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	fd, err := unix.MemfdCreate("segment", unix.MFD_CLOEXEC)
	check(err)
	f := &osFile{f: os.NewFile(uintptr(fd), "segment")}
	defer f.Close()

	const size = 8<<20 + 1
	data := bytes.Repeat([]byte{7}, size)
	_, err = f.WriteAt(data, 0)
	check(err)
	check(f.Reserve(size, size))
	check(unix.Futimes(fd, []unix.Timeval{{Sec: 5}, {Sec: 5}}))

	var st unix.Stat_t
	check(f.takeOverAllocation())
	check(unix.Fstat(fd, &st))
	if st.Size != size || HasReserved(f) || st.Mtim.Sec != 5 {
		t.Errorf("size %d with %d blocks, modified at %d", st.Size, st.Blocks, st.Mtim.Sec)
	}

	for range 2 {
		_, err = f.WriteAt([]byte{1}, size)
		check(err)
		if !HasReserved(f) {
			t.Error("a write left the allocation to the file system")
		}
		check(f.Truncate(size))
	}

	got := make([]byte, size)
	_, err = f.ReadAt(got, 0)
	if err != nil || !bytes.Equal(got, data) {
		t.Errorf("the content has changed: %v", err)
	}
}
