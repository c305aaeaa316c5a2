// Package registry serves the schema registry's REST API (docs/develop/schemas.md) from a broker's metadata image.
//
//	request ──► route ──► ACLs ──► package rules, on one image ──► response
//	                                   │ a command                     ▲
//	                                   └──► active controller ─────────┘  on a conflict, again from the ACLs
//
// Its subpackages are format (parsing and compatibility), catalog (the cache of parsed schemas), rules, and changelog
// (the topics through which schemas move between registries).
//
// Invariants:
//
//	S1  An error that depends on the state is returned only after a refresh that began after the request arrived.
//	S2  Other reads refresh too, but use the local image if no controller responds in time. Reads by id do not wait.
//	    A response that could not be refreshed has the header Sluice-Incomplete.
//	S3  Every attempt authorizes again, on the image that it uses.
//	S4  Rights follow the subject that is finally touched, and the audit event names it. No deletion follows an alias.
//
// The package starts no goroutine.
package registry
