package admin

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"strconv"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/sluicelog/sluice/cmd/sluice/broker/access/authn"
	"github.com/sluicelog/sluice/cmd/sluice/internal/httpbudget"
	"github.com/sluicelog/sluice/cmd/sluice/ops"
	"github.com/sluicelog/sluice/cmd/sluice/ops/schemas"
	"github.com/sluicelog/sluice/cmd/sluice/web/delegate"
	"github.com/sluicelog/sluice/cmd/sluice/web/httpapi"
	"github.com/sluicelog/sluice/kafkaproto/memory"
)

// manageTimeout need not follow the distance, because it holds over 60 round trips of 150 ms.
const (
	// maxManageRequests bounds the concurrent requests for topics, groups and the cluster.
	maxManageRequests = 32
	manageTimeout     = 10 * time.Second
)

// manageRoutes adds the routes of package httpapi.
func (s *Server) manageRoutes(mux *http.ServeMux) {
	slots := memory.NewSlots(maxManageRequests)
	for _, route := range httpapi.Routes() {
		mux.HandleFunc(route.Pattern, func(w http.ResponseWriter, r *http.Request) { s.manage(w, r, route, slots) })
	}
	mux.Handle("GET /api/v1/openapi.yaml", s.o.Access.forMonitors(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Content-Type", "application/yaml")
		_, _ = io.WriteString(w, httpapi.OpenAPI) // The client may have gone.
	})))
}

// allowsMethod rejects changes in read-only mode, and changes from web pages, which could belong to any site.
func (s *Server) allowsMethod(w http.ResponseWriter, r *http.Request) bool {
	switch {
	case r.Method == http.MethodGet || r.Method == http.MethodHead:
		return true
	case r.Header.Get("Origin") != "" || r.Header.Get("Sec-Fetch-Site") != "":
		sayProblem(w, http.StatusForbidden, kerr.ClusterAuthorizationFailed, "this endpoint does not accept requests from a browser")
	case s.o.Access.ReadOnly:
		sayProblem(w, http.StatusForbidden, kerr.PolicyViolation, "changes are disabled by sluice.http.read.only=true")
	default:
		return true
	}
	return false
}

func (s *Server) manage(w http.ResponseWriter, r *http.Request, route httpapi.Route, slots *memory.Share) {
	if !s.allowsMethod(w, r) {
		return
	}
	in, limit := scope{value: RecordsAll, denied: kerr.ClusterAuthorizationFailed}, int64(bodyMost)
	if route.Produces() {
		in, limit = scope{"sluice.http.records", s.o.Records, kerr.TopicAuthorizationFailed}, httpapi.MaxRecordsBytes
	}
	c := s.admit(w, r, in)
	if c == nil {
		return
	}
	if c.actor.Principal == authn.Anonymous && !s.o.Access.trustsAnonymous(r) {
		sayProblem(w, http.StatusForbidden, kerr.ClusterAuthorizationFailed, localAdvice(r))
		return
	}
	httpbudget.LimitBody(w, r, limit)
	request, err := route.Parse(r)
	if err == nil && route.Produces() {
		request.Registry, err = schemas.InProcess(c.broker.Registry.Transport(c.actor))
	}
	if err == nil {
		err = s.actAs(r, c, slots, request.Run)
		if request.Undo != "" {
			w.Header().Set("Sluice-Undo", request.Undo)
		}
	}
	if err != nil {
		sayProblem(w, ops.StatusOf(err), ops.CodeOf(err), err.Error())
		return
	}
	for _, lost := range request.Deletes {
		w.Header().Add("Sluice-Deletes", strconv.QuoteToASCII(lost))
	}
	for _, warning := range request.Warnings {
		w.Header().Add("Sluice-Warning", fmt.Sprintf("%+.500q", warning))
	}
	if request.Incomplete != nil {
		w.Header().Set("Sluice-Incomplete", fmt.Sprintf("%+.500q", request.Incomplete.Error()))
	}
	sayJSON(w, request.Status, "application/json", request.Result)
}

// actAs runs an operation with a client that has the caller's identity. A GET starts again if it has to wait for memory.
func (s *Server) actAs(r *http.Request, c *caller, slots *memory.Share, run func(context.Context, *ops.Client) error) error {
	ctx, cancel := context.WithTimeout(r.Context(), manageTimeout)
	defer cancel()
	turn, err := slots.ReserveContext(ctx, 1)
	if err != nil {
		return ops.Errorf(ops.Unavailable, "too many other requests are in progress; try again")
	}
	defer turn.Release()
	src := s.source.Load()
	if src == nil || src.Connect == nil {
		return ops.Errorf(ops.Unavailable, "this broker is not serving; use another")
	}
	hold := memory.HoldFrom(ctx)
	attempt := func(ctx context.Context) error {
		client, err := src.Connect(delegate.Caller{
			Principal: c.actor.Principal, Addr: c.actor.Addr, Expires: c.expires, Memory: hold,
			UserAgent: c.actor.UserAgent, Cleartext: c.actor.Cleartext,
		})
		if err != nil {
			return err
		}
		defer client.Close()
		return run(ctx, client)
	}
	if r.Method != http.MethodGet && r.Method != http.MethodHead {
		return attempt(ctx)
	}
	err = hold.Run(ctx, attempt)
	if errors.Is(err, memory.ErrFull) {
		return ops.Errorf(ops.Unavailable, "%v", err)
	}
	return err
}
