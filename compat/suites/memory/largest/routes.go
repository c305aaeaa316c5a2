package largest

import "strings"

// Route is the entry of an HTTP route.
type Route struct {
	// Listener is the setting with the route's address. The default is sluice.http.listeners.
	Listener string
	// Outputs are GET targets with large responses. The default is the pattern with Wide, Group, Subject or 1 for its wildcards.
	Outputs []string
	// Body, if not zero, is the size of the largest body. The route then also receives a body of that size, by the
	// pattern's method or else by POST. The body is invalid at its end, so that it changes nothing.
	Body int
	// Inputs are valid requests by the pattern's method, which reach the work that an invalid body does not.
	Inputs []Input
	// Skip is the reason why the route receives no request.
	Skip string
}

const (
	jsonBytes      = 64 << 10
	formBytes      = 256 << 10
	largeFormBytes = 4 << 20
	registry       = "sluice.schema.registry.listeners"
	ofGroup        = "?name=" + Group
)

var (
	takesJSON         = Route{Body: jsonBytes}
	takesForm         = Route{Body: formBytes}
	takesLargeForm    = Route{Body: largeFormBytes}
	inRegistry        = Route{Listener: registry}
	toRegistry        = Route{Listener: registry, Body: largeFormBytes}
	deletesInRegistry = Route{Listener: registry, Body: jsonBytes}
	runsForSeconds    = Route{Skip: "it profiles the process for as long as the operator asks"}
)

func gets(targets ...string) Route { return Route{Outputs: targets} }

// Routes has an entry for each pattern that cmd/sluice registers, spelled as in the source.
var Routes = map[string]Route{
	"/":        {Skip: "only a dedicated controller serves it, with a constant response"},
	"GET /{$}": {}, "GET /metrics": {}, "GET /readyz": {}, "GET /livez": {}, "GET /api/v1/safe-to-restart": {}, "GET /api/v1/openapi.yaml": {},
	"/debug/pprof/": {}, "/debug/pprof/symbol": {}, "/debug/pprof/profile": runsForSeconds, "/debug/pprof/trace": runsForSeconds,

	"/api/v1/topics/{topic}/keys/{key}": gets(
		"/api/v1/topics/large/keys/k", "/api/v1/topics/history/keys/k?limit=1000", "/api/v1/topics/history/keys/k?limit=20&format=ndjson",
	),
	"/api/v1/topics/{topic}/keys/{$}": {}, "/api/v1/messages/{id}": {},
	"/api/v1/topics/{topic}/keys":                                    gets("/api/v1/topics/large/keys?key=k&value_encoding=hex"),
	"/api/v1/topics/{topic}/partitions/{partition}/records/{offset}": gets("/api/v1/topics/packed/partitions/0/records/0"),

	"GET /api/v1/transactions": {}, "GET /api/v1/transactions/{id}": {},
	"POST /api/v1/transactions/{id}/prepare": takesJSON, "POST /api/v1/transactions/{id}/complete": takesJSON,

	"GET /api/v1/topics": {}, "POST /api/v1/topics": takesJSON, "GET /api/v1/topics/{topic}": {}, "DELETE /api/v1/topics/{topic}": takesJSON,
	"POST /api/v1/topics/{topic}/partitions": takesJSON, "POST /api/v1/topics/{topic}/trim": takesJSON,
	"GET /api/v1/topics/{topic}/config": {}, "PATCH /api/v1/topics/{topic}/config": takesJSON,
	"POST /api/v1/topics/{topic}/records": takes(Route{Body: 1 << 20},
		Input{"/api/v1/topics/wide/records", `{"records":[` + list(1000, `{"key":"#","value":"`+strings.Repeat("x", 1000)+`"}`) + `]}`}),
	"GET /api/v1/groups": {}, "GET /api/v1/groups/{group}": {}, "DELETE /api/v1/groups/{group}": takesJSON,
	"GET /api/v1/groups/{group}/offsets": {}, "DELETE /api/v1/groups/{group}/offsets/{topic}": takesJSON,
	"POST /api/v1/groups/{group}/seek":  takesJSON,
	"GET /api/v1/groups/{group}/config": {}, "PATCH /api/v1/groups/{group}/config": takesJSON,
	"GET /api/v1/blocked-users": {}, "POST /api/v1/blocked-users": takesJSON, "DELETE /api/v1/blocked-users/{user}": takesJSON,
	"GET /api/v1/cluster": {}, "GET /api/v1/cluster/health": {}, "GET /api/v1/cluster/log-dirs": {},
	"GET /api/v1/cluster/brokers/{broker}/config": {}, "PATCH /api/v1/cluster/brokers/{broker}/config": takesJSON,

	"GET /assets/{file}": gets("/assets/console.js"), "GET /login": {}, "POST /login": takesJSON, "POST /logout": takesJSON,
	"GET /login/start": {}, "GET /login/callback": {},
	"/topics": {}, "/topics/{topic}/partitions": {}, "/topics/{topic}/groups": {}, "/topics/{topic}/settings": {},
	"/topics/{topic}":        gets("/topics/history?limit=500", "/topics/packed?download=on"),
	"/topics/{topic}/lookup": gets("/topics/large/lookup?key=k"),
	"/topics/{topic}/record": gets("/topics/large/record?download=on", "/topics/packed/record?values=hex"),
	"/groups":                {}, "/groups/detail": gets("/groups/detail"+ofGroup, "/groups/detail?name="+Joined), "/groups/settings": gets("/groups/settings" + ofGroup),
	"/queues": {}, "/queues/detail": {}, "/queues/letters": {}, "/transactions": {}, "/mirrors": {}, "/mirrors/detail": {},
	"/schemas": {}, "/schemas/subject": {}, "/topics/{topic}/schemas": {},
	"/brokers": {}, "/brokers/settings": gets("/brokers/settings?name=1"), "/clients": {}, "/topics-unused": {},
	"/security": {}, "/security/acls": {}, "/security/explain": {}, "/security/quotas": {}, "/security/authors": {},
	"/security/blocked": {}, "/security/block": takesForm, "/security/unblock": takesForm,
	"/security/limits": {}, "/security/limits/edit": takesForm,
	"/docs": gets("/docs?q=the"), "/docs/{page...}": gets("/docs/reference/settings"),

	"/topics/{topic}/produce": takesLargeForm, "POST /topics/{topic}/tail": takesLargeForm, "/topics/{topic}/purge": takesLargeForm,
	"/topics/{topic}/trim": takesLargeForm,
	"/groups/seek":         takesLargeForm, "/groups/delete-offsets": takesLargeForm, "/queues/redrive": takesLargeForm, "/queues/discard": takesLargeForm,
	"/topics-new": takesForm, "/topics/{topic}/view": takesForm, "/topics/{topic}/add-partitions": takesForm, "/topics/{topic}/delete": takesForm,
	"/topics/{topic}/settings/edit": takesForm, "/groups/delete": takesForm, "/groups/settings/edit": takesForm, "/transactions/end": takesForm,
	"/groups/remove-members": takesForm,
	"/brokers/settings/edit": takesForm, "/security/password": takesForm, "/security/delete-user": takesForm,
	"/security/acls/create": takesForm, "/security/acls/delete": takesForm, "/security/quotas/edit": takesForm,
	"/security/take-over": takesForm, "/brokers/reassignments": {}, "/brokers/balance": {}, "/brokers/drain": takesForm, "/mirrors/create": takesForm,
	"/mirrors/promote": takesForm, "/topics/{topic}/reassign": takesForm, "/topics/{topic}/cancel-reassignment": takesForm,
	"/topics/{topic}/replicas": takesLargeForm, "/schemas/register": takesLargeForm,
	"/mirrors/pause": takesForm, "/mirrors/resume": takesForm, "/mirrors/delete": takesForm, "/queues/create": takesForm, "/object-storage": {},
	"/schemas/compatibility": takesForm, "/schemas/delete": takesForm, "/queues/replay": takesForm, "/queues/delete": takesForm,

	"GET /": inRegistry, "POST /": toRegistry, "GET /v1/metadata/id": inRegistry, "GET /v1/metadata/version": inRegistry,
	"GET /schemas/types": inRegistry, "GET /schemas": inRegistry, "GET /schemas/ids/{id}": inRegistry,
	"GET /schemas/ids/{id}/schema": inRegistry, "GET /schemas/ids/{id}/subjects": inRegistry,
	"GET /schemas/ids/{id}/versions": inRegistry, "GET /schemas/guids/{guid}": inRegistry,
	"GET /schemas/guids/{guid}/ids": inRegistry, "GET /contexts": inRegistry, "DELETE /contexts/{context}": deletesInRegistry,
	"GET /subjects": inRegistry, "POST /subjects/{subject}": takes(toRegistry, Input{"/subjects/" + Validated + "-value", CostlySchemas()[3].Registration}),
	"DELETE /subjects/{subject}":       deletesInRegistry,
	"GET /subjects/{subject}/metadata": inRegistry, "GET /subjects/{subject}/versions": inRegistry,
	"POST /subjects/{subject}/versions":                         takes(toRegistry, schemaInputs("/subjects/scratch#/versions")...),
	"GET /subjects/{subject}/versions/{version}":                inRegistry,
	"DELETE /subjects/{subject}/versions/{version}":             deletesInRegistry,
	"GET /subjects/{subject}/versions/{version}/schema":         inRegistry,
	"GET /subjects/{subject}/versions/{version}/referencedby":   inRegistry,
	"POST /compatibility/subjects/{subject}/versions":           takes(toRegistry, schemaInputs("/compatibility/subjects/scratch#/versions")...),
	"POST /compatibility/subjects/{subject}/versions/{version}": toRegistry, "GET /config": inRegistry,
	"PUT /config": toRegistry, "DELETE /config": deletesInRegistry, "GET /config/{subject}": inRegistry,
	"PUT /config/{subject}":    takes(toRegistry, Input{"/config/rules", `{"defaultMetadata":{"properties":{` + list(15_000, `"p#":""`) + `}}}`}),
	"DELETE /config/{subject}": deletesInRegistry, "GET /mode": inRegistry,
	"GET /sluice/usage": inRegistry, "DELETE /sluice/hidden": deletesInRegistry,
	"PUT /mode": toRegistry, "DELETE /mode": deletesInRegistry, "GET /mode/{subject}": inRegistry,
	"PUT /mode/{subject}": toRegistry, "DELETE /mode/{subject}": deletesInRegistry,
}
