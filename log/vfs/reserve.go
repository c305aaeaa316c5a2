package vfs

import "syscall"

// allocationSlack is how much a file system may allocate beyond the size of a file for its own purposes.
const allocationSlack = 64 << 10

// Reserve allocates disk space for [off, off+n) of f without changing its size, so that writes to that range cannot
// fail for lack of space. The space is held until the file is truncated or removed, also after the process ends.
// It returns ErrUnsupported unless f has a method Reserve and its file system gives that guarantee.
func Reserve(f File, off, n int64) error {
	if r, ok := f.(interface{ Reserve(off, n int64) error }); ok {
		return r.Reserve(off, n)
	}
	return ErrUnsupported
}

// HasReserved reports whether f takes clearly more disk space than its size. Only files of the operating system can tell.
func HasReserved(f File) bool {
	file := OSFile(f)
	if file == nil {
		return false
	}
	info, err := file.Stat()
	if err != nil {
		return false
	}
	st, ok := info.Sys().(*syscall.Stat_t)
	return ok && st.Blocks*512 > info.Size()+allocationSlack
}

func (f *osFile) Reserve(off, n int64) error {
	if err := f.halt.err(); err != nil {
		return err
	}
	return reserve(f.f, off, n)
}

func (f *memFile) Reserve(_, _ int64) error {
	if err := f.enter("reserve", false, f.write); err != nil {
		return err
	}
	f.leave(false)
	return nil
}
