// Package tiering tests object storage: uploads, reads, ownership, backups and restore. Tests in a bubble use a directory,
// and those on the binary also use SeaweedFS and Azurite. It contains only tests.
package tiering
