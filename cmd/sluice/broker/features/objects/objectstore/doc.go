// Package objectstore opens the object store that sluice.remote.url names, and checks it. Google Cloud Storage uses the
// S3 client, which is built on minio-go. The client for Azure uses no library.
//
// Invariants:
//
//	C1  Only the store's own report of a missing object is bucket.ErrNotFound. Callers take it as proof of a loss, or
//	    of a prefix without an owner. For the same reason a read never ends early without an error, unless the object does.
//	C2  A listing is complete, or it fails. A restore chooses from a listing, and the first claim relies on an empty one.
//	C3  Only the named source of credentials is used. Only iam contacts a metadata service, and never through a proxy.
//	    A token goes only to the endpoint, over HTTPS unless that is loopback. No redirect is followed.
//	C4  Each call makes one attempt and ends with its context. Errors name the setting that is probably wrong, and never
//	    hold a credential.
//	C5  A failed refresh keeps the old credentials until they expire. Status 401 starts a refresh, at most once a second.
//	C6  A store is said to keep deleted data only if it confirms that. Google confirms versioning only to credentials that
//	    may read the bucket's settings, and soft delete not at all.
//
// Goroutines: those of an HTTP transport, and at most one refresh of the credentials, which has a deadline.
package objectstore
