//go:build !linux || cgo

package timerslack

// Raise does nothing: only Linux has this setting, and with cgo the runtime cannot reach every thread.
func Raise() error { return nil }
