// Package console tests the web console over HTTP and in Chromium.
//
// The browser tests use chromium from PATH, or the browser that SLUICE_CHROMIUM names. Without one they are skipped,
// unless CI is set. With SLUICE_SCREENSHOTS=DIR they save each page in the light and dark themes and at phone width.
//
// This package starts no goroutine outside its tests.
package console
