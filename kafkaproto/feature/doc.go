// Package feature defines the Sluice feature level, sluice.version, which gates every format that a
// broker writes to disk or sends to a peer (docs/operate/upgrade.md).
//
// Each broker registers the levels that it supports. The cluster has one finalized level, which every
// registered broker supports and which never decreases. A writer uses only formats at or below the
// finalized level. A reader accepts every format that it knows, because a peer may learn of a
// finalization first.
//
// This package holds the table of levels, the level of each peer method, and the status that
// `sluice cluster upgrade` reads from a broker. It starts no goroutine.
package feature
