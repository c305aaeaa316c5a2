// Package operations runs operators' procedures against whole clusters.
package operations
