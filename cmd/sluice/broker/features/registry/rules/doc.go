// Package rules holds the rules of the schema registry as pure functions. Each reads one state of the registry, and
// returns a result, an *Error, or the command that carries out a change. The caller submits the command, and repeats
// the function on a newer state after a conflict. docs/develop/schemas.md describes the rules for users.
//
// Invariants:
//
//	R1  A function reads only the state that it is given, so meta.ChangeSchemas detects whether it is out of date.
//	R2  Registering a live version again returns it, whatever the mode and the compatibility level.
//	R3  An imported text is stored and hashed unchanged.
//	R4  A text that has found a version finds the same one after an upgrade.
//
// The package starts no goroutine.
package rules
