// Package assign implements server-side partition assignment for consumer and share groups: the assignors, and the Plan
// that tracks a group's epoch and target assignment.
package assign
