// Package console tests the web console over HTTP and in Chromium.
//
// The tests whose names end in InBubble use bubble.Test, and make cluster runs them. make e2e runs all others: they need a
// browser, another program, the kernel's ports, package sluicetest, or the manual, which only the binary contains.
// The exceptions have FromApacheKafka in their names and need a JVM. make console-kafka runs them before a release.
//
// The browser tests use chromium from PATH, or the browser that SLUICE_CHROMIUM names. Without one they are skipped,
// unless CI is set. With SLUICE_SCREENSHOTS=DIR they save each page in the light and dark themes and at phone width.
//
// This package starts no goroutine outside its tests.
package console
