// Package offsets stores committed offsets and the pending offsets of open transactions. It does not depend on group
// membership.
package offsets
