//go:build !linux

package wal

const directIO = 0
