// Package objectstore opens the object store that sluice.remote.url names. Only client.go imports minio-go.
//
// Errors name the setting that is probably wrong, and never hold a credential. Each source of credentials stands
// alone: there is no chain, so only sluice.remote.credentials=iam can ask a metadata service.
//
// Goroutines: those of an HTTP transport, and at most one refresh of the credentials, which has a deadline.
package objectstore
