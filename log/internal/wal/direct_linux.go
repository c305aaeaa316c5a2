package wal

import "syscall"

// directIO bypasses the page cache. That saves a copy, and only recovery reads the files.
const directIO = syscall.O_DIRECT
