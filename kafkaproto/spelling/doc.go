// Package spelling compares names, so that an error can suggest the one that the user meant. It starts no goroutine.
package spelling
