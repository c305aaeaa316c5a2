package authn

import (
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"path"
	"slices"
	"strings"
	"sync"
	"sync/atomic"

	"github.com/sluicelog/sluice/cmd/sluice/broker/access/kerberos"
	"github.com/sluicelog/sluice/log/vfs"
)

const (
	// pacFileName is in the data directory. It belongs to no feature level, and releases before 0.13 ignore it.
	pacFileName     = "pac-realms.json"
	maxPACFileBytes = 1 << 20
)

var errNoPAC = errors.New("the ticket has no PAC to identify its account, unlike others of its realm: run kinit without " +
	"--no-request-pac; if the brokers' account no longer gets PACs, delete " + pacFileName + " in the data directory and restart the broker")

// pacRealms remembers the realms whose tickets need a PAC. An account in Active Directory has two names, and a client
// that declines the PAC would hide the other one from blocks and Denies. Only a signed PAC with a second name shows that
// a realm is of this kind, and that the service gets PACs. The zero value is ready, and it is safe for concurrent use.
type pacRealms struct {
	required sync.Map // of pacRealm to *atomic.Bool

	mu     sync.Mutex
	fsys   vfs.FS // nil until KeepPACRealms
	name   string
	logger *slog.Logger
	saved  []pacRealm
}

type pacRealm struct {
	Service     string `json:"service"`
	ClientRealm string `json:"clientRealm"`
}

// KeepPACRealms loads the realms whose tickets need a PAC from a locked data directory, and saves further ones there.
// It must precede the first login.
func (s *Service) KeepPACRealms(fsys vfs.FS, dir string, logger *slog.Logger) error {
	p := s.pacRealms
	p.mu.Lock()
	defer p.mu.Unlock()

	p.fsys = fsys
	p.name = path.Join(dir, pacFileName)
	p.logger = logger

	data, err := vfs.ReadFile(fsys, p.name, maxPACFileBytes)
	if err == nil {
		err = json.Unmarshal(data, &p.saved)
	}
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return fmt.Errorf("read %s: %w; delete it, and the broker learns the realms again", p.name, err)
	}

	for _, realm := range p.saved {
		p.flag(realm).Store(true)
	}
	return nil
}

func (p *pacRealms) flag(realm pacRealm) *atomic.Bool {
	stored, _ := p.required.LoadOrStore(realm, new(atomic.Bool))
	return stored.(*atomic.Bool)
}

// save adds a realm to the file. After a failure, the realm's next login tries again.
func (p *pacRealms) save(realm pacRealm) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.fsys == nil || slices.Contains(p.saved, realm) {
		return
	}

	realms := append(p.saved, realm)
	data, err := json.Marshal(realms)
	if err == nil {
		err = vfs.WriteFileAtomic(p.fsys, p.name, data)
	}
	if err != nil {
		p.logger.Warn("failed to save that a Kerberos realm needs PACs; after a restart, its tickets could lack one", "file", p.name, "error", err)
		return
	}
	p.saved = realms
}

// admit learns from a login or rejects it. For a ticket without a PAC it returns the flag that a later login may set.
func (p *pacRealms) admit(service, client kerberos.Principal, account kerberos.Account) (pacRequired *atomic.Bool, err error) {
	realm := pacRealm{Service: service.String(), ClientRealm: strings.ToUpper(client.Realm)}
	required := p.flag(realm)

	switch {
	case account.HasLoginName:
		required.Store(true)
		p.save(realm)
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
