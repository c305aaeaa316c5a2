package registry

import (
	"net/http"
	"net/url"
	"strings"

	"github.com/sluicelog/sluice/cmd/sluice/broker/features/registry/rules"
)

// kind says how a route depends on the registry's state.
type kind int8

const (
	static kind = iota
	// immutable routes read a definition, which needs a refresh only if it is not found.
	immutable
	reads
	writes
)

type route struct {
	pattern string // a method and a path
	kind    kind
	handle  func(*call) (outcome, error)
}

// routes has no entry for /associations: serializers rely on status 404 there.
var routes = []route{
	{"GET /", static, constant(struct{}{})},
	{"POST /", static, constant(struct{}{})},
	{"GET /v1/metadata/id", static, (*call).clusterID},
	{"GET /v1/metadata/version", static, constant(map[string]string{"version": apiVersion, "commitId": "sluice"})},
	{"GET /schemas/types", static, constant([]string{"JSON", "PROTOBUF", "AVRO"})},
	{"GET /schemas", reads, (*call).listSchemas},
	{"GET /schemas/ids/{id}", immutable, (*call).getSchema},
	{"GET /schemas/ids/{id}/schema", immutable, (*call).getSchemaText},
	{"GET /schemas/ids/{id}/subjects", reads, (*call).listSchemaSubjects},
	{"GET /schemas/ids/{id}/versions", reads, (*call).listSchemaVersions},
	{"GET /schemas/guids/{guid}", immutable, (*call).getSchema},
	{"GET /schemas/guids/{guid}/ids", reads, (*call).listGUIDs},
	{"GET /contexts", reads, (*call).listContexts},
	{"DELETE /contexts/{context}", reads, (*call).deleteContext},
	{"GET /subjects", reads, (*call).listSubjects},
	{"POST /subjects/{subject}", reads, (*call).lookUp},
	{"DELETE /subjects/{subject}", writes, (*call).deleteSubject},
	{"GET /subjects/{subject}/metadata", reads, (*call).getByMetadata},
	{"GET /subjects/{subject}/versions", reads, (*call).listVersions},
	{"POST /subjects/{subject}/versions", writes, (*call).register},
	{"GET /subjects/{subject}/versions/{version}", reads, (*call).getVersion},
	{"DELETE /subjects/{subject}/versions/{version}", writes, (*call).deleteVersion},
	{"GET /subjects/{subject}/versions/{version}/schema", reads, (*call).getVersionText},
	{"GET /subjects/{subject}/versions/{version}/referencedby", reads, (*call).listReferrers},
	{"POST /compatibility/subjects/{subject}/versions", reads, (*call).check},
	{"POST /compatibility/subjects/{subject}/versions/{version}", reads, (*call).check},
	{"GET /config", reads, (*call).getConfig},
	{"PUT /config", writes, (*call).putConfig},
	{"DELETE /config", writes, (*call).deleteConfig},
	{"GET /config/{subject}", reads, (*call).getConfig},
	{"PUT /config/{subject}", writes, (*call).putConfig},
	{"DELETE /config/{subject}", writes, (*call).deleteConfig},
	{"GET /sluice/usage", reads, (*call).listUsage},
	{"DELETE /sluice/hidden", writes, (*call).purgeHidden},
	{"GET /mode", reads, (*call).getMode},
	{"PUT /mode", writes, (*call).putMode},
	{"DELETE /mode", writes, (*call).deleteMode},
	{"GET /mode/{subject}", reads, (*call).getMode},
	{"PUT /mode/{subject}", writes, (*call).putMode},
	{"DELETE /mode/{subject}", writes, (*call).deleteMode},
}

// apiVersion is the release of the API whose responses the registry follows.
const apiVersion = "8.0.0"

func constant(body any) func(*call) (outcome, error) {
	return func(*call) (outcome, error) { return outcome{body: body}, nil }
}

// findRoute sets the route and its parameters. Unlike http.ServeMux it never redirects, and it ignores empty segments.
func (c *call) findRoute() error {
	segments := strings.FieldsFunc(c.http.URL.EscapedPath(), func(r rune) bool { return r == '/' })
	for i := range segments {
		segments[i], _ = url.PathUnescape(segments[i]) // EscapedPath is valid.
	}
	if len(segments) > 2 && segments[0] == "contexts" {
		c.context, segments = contextNamed(segments[1]), segments[2:]
	}
	method := strings.Replace(c.http.Method, http.MethodHead, http.MethodGet, 1)
	err := rules.Errorf(rules.NoRoute, "HTTP 404 Not Found")
	for i := range routes {
		allowed, path, _ := strings.Cut(routes[i].pattern, " ")
		if parameters, ok := match(path, segments); ok && allowed == method {
			c.route, c.path, c.subject = &routes[i], parameters, rules.Qualify(c.context, parameters["{subject}"])
			return rules.CheckSubject(c.subject)
		} else if ok {
			err = rules.Errorf(http.StatusMethodNotAllowed, "HTTP 405 Method Not Allowed")
		}
	}
	return err
}

func match(path string, segments []string) (parameters map[string]string, ok bool) {
	for part := range strings.FieldsFuncSeq(path, func(r rune) bool { return r == '/' }) {
		if len(segments) == 0 || part[0] != '{' && part != segments[0] {
			return nil, false
		}
		if part[0] == '{' {
			if parameters == nil {
				parameters = make(map[string]string)
			}
			parameters[part] = segments[0]
		}
		segments = segments[1:]
	}
	return parameters, len(segments) == 0
}

// contextNamed accepts "ctx", ".ctx" and ":.ctx:".
func contextNamed(name string) string {
	context, _ := rules.Split(":." + strings.TrimPrefix(strings.Trim(name, ":"), ".") + ":")
	return context
}
