package authn

import (
	"errors"
	"strings"
	"sync"
	"sync/atomic"

	"github.com/sluicelog/sluice/cmd/sluice/internal/access/kerberos"
)

var errNoPAC = errors.New("the ticket has no PAC to identify its account, unlike others of its realm: run kinit without " +
	"--no-request-pac; if the brokers' account no longer gets PACs, restart the broker")

// pacRealms remembers the realms whose tickets need a PAC. An account in Active Directory has two names, and a client
// that declines the PAC would hide the other one from blocks and Denies. Only a signed PAC with a second name shows that
// a realm is of this kind, and that the service gets PACs. The zero value is ready, and it is safe for concurrent use.
type pacRealms struct {
	required sync.Map // of pacRealm to *atomic.Bool
}

type pacRealm struct{ service, clientRealm string }

// admit learns from a login or rejects it. For a ticket without a PAC it returns the flag that a later login may set.
func (p *pacRealms) admit(service, client kerberos.Principal, account kerberos.Account) (pacRequired *atomic.Bool, err error) {
	realm := pacRealm{service: service.String(), clientRealm: strings.ToUpper(client.Realm)}
	stored, _ := p.required.LoadOrStore(realm, new(atomic.Bool))
	required := stored.(*atomic.Bool)

	switch {
	case account.HasLoginName:
		required.Store(true)
		return nil, nil
	case len(account.Names) > 0:
		return nil, nil
	case required.Load():
		return nil, errNoPAC
	default:
		return required, nil
	}
}

// LacksRequiredPAC reports whether a Kerberos login was accepted without a PAC before its realm was known to need one.
func (id *Identity) LacksRequiredPAC() bool { return id.pacRequired != nil && id.pacRequired.Load() }
