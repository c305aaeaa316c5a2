// Package consumer implements consumer groups (KIP-848), including members that still use the classic protocol and the
// conversion of a group from and to a classic group.
//
// Each heartbeat updates the member's metadata, lets assign.Plan bring the target assignment up to date, and moves the
// member one step towards its target. A partition is assigned to a member only after its previous owner has
// acknowledged the revocation or has been removed.
package consumer
