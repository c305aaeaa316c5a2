package httpserver

import (
	"net/http"
	"time"

	"github.com/sluicelog/sluice/cmd/sluice/broker/access/audit"
)

// Reject writes an error response in the format of an API.
type Reject func(w http.ResponseWriter, status int, message string)

// Service is an API on addresses of its own. Its callers log in and are limited like those of /api/v1. Anonymous callers
// are admitted from any address, unless a Kafka listener requires a login.
type Service struct {
	// Addrs are host:port or https://host:port. Setting names them in errors.
	Addrs   []string
	Setting string
	// Reject responds to a request that is not admitted. The status is 401, 403, 429 or 503.
	Reject Reject
	// Serve handles an admitted request while the broker is serving. It must authorize the caller.
	Serve func(w http.ResponseWriter, r *http.Request, c Caller)
}

// Caller is the authenticated sender of a request.
type Caller struct {
	Actor   audit.Actor
	Expires time.Time // of the credentials; zero means never
}
