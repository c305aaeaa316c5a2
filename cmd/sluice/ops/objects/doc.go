// Package objects describes, verifies and claims a cluster's object storage.
package objects
