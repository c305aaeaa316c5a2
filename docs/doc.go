// Package docs embeds the manual. It imports nothing of Sluice, and only a main package imports it, so that an edit of a
// page recompiles nothing else.
//
// Goroutines: none.
package docs

import "embed"

// Files holds the index, README.md, and the pages with their images.
//
//go:embed README.md */*.md */*.svg */*.png
var Files embed.FS
