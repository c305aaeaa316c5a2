// Package httpapi maps the /api/v1 routes for topics, groups and the cluster to the service layer. Package admin
// authenticates the caller and writes the response. The file openapi.yaml describes all routes of the HTTP listener.
//
// Goroutines: none.
package httpapi
