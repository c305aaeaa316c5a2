//go:build !synctests

package isolate

const tagged = false
