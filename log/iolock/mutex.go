//go:build !synctests

package iolock

import "sync"

// Mutex is a lock that may be held during disk I/O.
type Mutex = sync.Mutex
