// Package operations runs operators' procedures against the built binary.
package operations
