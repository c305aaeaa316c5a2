// Package tiering tests object storage on the built binary: uploads, reads, ownership, backups and restore, against a
// directory and against SeaweedFS. It contains only tests.
package tiering
