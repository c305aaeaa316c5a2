package admin

import (
	"net/http"

	"github.com/sluicelog/sluice/cmd/sluice/admin/internal/console"
	"github.com/sluicelog/sluice/cmd/sluice/internal/service/schemas"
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
