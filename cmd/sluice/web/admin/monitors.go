package admin

import (
	"net/http"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/sluicelog/sluice/controller/acl"
	"github.com/sluicelog/sluice/kafkaproto"
)

const monitorAdvice = "; for a scraper or probe without a login, set sluice.http.monitoring.listeners=:9404 and use that port, " +
	"or set sluice.http.metrics=all"

// hidesNames reports whether Kafka clients need a login or a permission to list topics and groups, which metrics name too.
func (s *Server) hidesNames() bool {
	a := &s.o.Access
	return a.LoginRequired || a.SASL || a.ACLs || s.brokerListeners().secured
}

// guardNames passes remote requests to another handler while names are hidden.
func (s *Server) guardNames(open, remote http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if isLocal(r) || !s.hidesNames() {
			open.ServeHTTP(w, r)
			return
		}
		remote.ServeHTTP(w, r)
	})
}

// forRemoteMonitors requires Describe on the cluster. A rejection names the settings that admit a scraper without a login.
func (s *Server) forRemoteMonitors(next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		in := scope{setting: "sluice.http.metrics", value: RecordsAll, denied: kerr.ClusterAuthorizationFailed}
		if s.o.MonitoringOnly && (s.o.Access.SASL || s.brokerListeners().secured) {
			in.value = RecordsLocal
		}

		c, rejected := s.identify(r, in, s.o.Access.allowsHostOfProgram(r))
		if rejected == nil {
			if err := c.require(in.denied, acl.Cluster(), acl.Describe); err != nil {
				rejected = rejectf(http.StatusForbidden, in.denied, "%s", *kafkaproto.Message(err))
			}
		}
		if rejected != nil {
			s.setHeaders(w, rejected)
			sayProblem(w, rejected.status, rejected.code, rejected.message+monitorAdvice)
			return
		}
		next.ServeHTTP(w, r)
	})
}
