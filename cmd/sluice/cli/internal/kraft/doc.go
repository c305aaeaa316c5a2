// Package kraft imports the data directory of a single-broker Kafka cluster in KRaft mode (docs/backup-and-migration/migrate.md).
//
//	Prepare      reads Kafka's metadata, verifies every log and drafts Sluice's metadata in memory
//	Plan.Apply   converts the logs (convert.Conversion) and commits the draft (quorum.Draft)
//
// Invariants:
//
//	K1  Prepare changes no file, and every rejection of a directory's contents comes from Prepare.
//	K2  No broker starts on a partly imported directory. Importing again completes it.
//	K3  Each ACL, credential, quota and setting is imported, named in a warning, or the reason for a rejection.
//	K4  A repair removes no record.
//
// Goroutines: those of the store, during Apply.
package kraft
