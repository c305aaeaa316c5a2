//go:build unix && !linux

package vfs

import "os"

func reserve(*os.File, int64, int64) error { return ErrUnsupported }
