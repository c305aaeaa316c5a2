// Package groups tests where consumer groups start and continue, with both group protocols on whole clusters.
// It contains only tests.
package groups
