// Package share implements the membership of share groups (KIP-932). Several members may read one partition, so a
// member moves to its target assignment without revoking first. Package controller/share tracks the delivery of records.
package share
