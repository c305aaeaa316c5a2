package vfs

// Reserve allocates disk space for [off, off+n) of f without changing its size, so that writes to that range cannot
// fail for lack of space. The space is held until the file is truncated or removed, also after the process ends.
// It returns ErrUnsupported unless f has a method Reserve and its file system gives that guarantee.
func Reserve(f File, off, n int64) error {
	if r, ok := f.(interface{ Reserve(off, n int64) error }); ok {
		return r.Reserve(off, n)
	}
	return ErrUnsupported
}

func (f *osFile) Reserve(off, n int64) error { return reserve(f.f, off, n) }

func (f *memFile) Reserve(_, _ int64) error {
	if err := f.enter("reserve", false, f.write); err != nil {
		return err
	}
	f.leave(false)
	return nil
}
