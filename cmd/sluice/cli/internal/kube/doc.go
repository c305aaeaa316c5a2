// Package kube holds the steps of the Helm chart that need the Kubernetes API: it reads a node's zone, compares a
// revision with the running release, and restarts outdated pods only while that takes no partition offline. It also records
// that the release has formed its cluster, and keeps a pod running without its broker.
//
// It uses a few REST calls with the pod's service account, which does not justify linking client-go.
//
// Goroutines: none beyond those of the HTTP client, and of the server in Idle.
package kube
