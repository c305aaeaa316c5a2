// Package kube holds the steps of the Helm chart that need the Kubernetes API: it reads a node's zone, compares a
// revision with the running release, and restarts outdated pods only while that takes no partition offline. It also records
// that the release has formed its cluster, and keeps a pod running without its broker.
//
// Silence is no consent: a check that needs a response from a ready pod refuses without one. A release without a ready pod
// passes, so that an upgrade can repair it.
//
// It uses a few REST calls with the pod's service account, which does not justify linking client-go.
//
// Goroutines: those of the HTTP client, of the server in Idle, and one for each pod during Reach.
package kube
