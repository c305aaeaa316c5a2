// Package azurite starts Microsoft's emulator of Azure Blob Storage for a test: on loopback, with HTTPS, an account key
// and tokens. testdata pins its version.
//
// Only tests import this package. Goroutines: none.
package azurite
