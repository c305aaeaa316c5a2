package admin

import (
	"net/http"

	"github.com/sluicelog/sluice/cmd/sluice/ops/schemas"
	"github.com/sluicelog/sluice/cmd/sluice/web/console"
)

// Registry implements console.Host.
func (h consoleHost) Registry(r *http.Request, u console.User) (*schemas.Registry, error) {
	actor, src := actorOf(r), h.s.source.Load()
	if src == nil {
		return nil, errNotServing
	}
	actor.Principal = effective(src.Broker, u.Principal)
	return schemas.InProcess(src.Broker.Registry.Transport(actor))
}
