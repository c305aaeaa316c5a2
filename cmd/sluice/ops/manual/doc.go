// Package manual lists, finds and searches the pages of the manual, for "sluice docs" and the console.
//
// The index, README.md, decides which pages exist and their order. A page's name is its path without ".md".
// The changelog is the page reference/changelog.
//
// Goroutines: none.
package manual
