// Package console is the web console. docs/start/console.md describes it for users.
//
//	request ► Host.Check ► session or Host.Identify ► handler ► package ops ► Kafka handlers
//	                                                     ▼
//	                                               page of blocks ► templates
//
// A handler builds a page from typed blocks (blocks.go), and one set of templates renders every page. A handler that
// changes the cluster returns a dialog instead (dialog.go). To add either, add a row in routes.go.
//
// Invariants:
//
//	C1  Every operation uses a Kafka client that acts as the user, so the brokers authorize it. Data from package
//	    activity is filtered in request.activity.
//	C2  Only a dialog changes the cluster, and only on a same-origin POST while the console is not read-only.
//	C3  A destructive change shows its effect first. The confirmation applies to the offsets or IDs that were shown.
//	    A preview comes from the code that plans the change, in package ops or in the broker.
//	C4  Only the embedded manual is marked as trusted HTML, and pages have no inline script or style.
//	C5  Every URL in a template, a redirect or a cookie passes through Console.url, which adds the base path.
//
// assets/htmx-2.0.11.min.js is dist/htmx.min.js of the npm package htmx.org, unchanged.
//
// Templates are parsed on first use. This package starts no goroutine that outlives a request.
package console
