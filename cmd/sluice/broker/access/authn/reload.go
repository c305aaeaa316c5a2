package authn

import (
	"cmp"
	"maps"
	"strings"
	"sync/atomic"

	"github.com/sluicelog/sluice/controller/config"
)

// reloading is what a Service needs to follow dynamic settings.
type reloading struct {
	options Options
	keySets []*keySet
	dynamic map[string]string
	latest  atomic.Pointer[Service] // nil until a dynamic setting is applied
}

// IsDynamic reports whether a broker setting affects logins and can change at run time.
func IsDynamic(name string) bool {
	key, ok := config.BrokerKey(name)
	return DefinesListeners(name) ||
		ok && !key.ReadOnly() && !key.Inert && (strings.HasPrefix(key.Name, "sasl.") || key.Name == "principal.builder.class")
}

// DefinesListeners reports whether a broker setting decides which listeners exist.
func DefinesListeners(name string) bool {
	return name == "listeners" || name == "listener.security.protocol.map"
}

func (s *Service) current() *Service {
	if s == nil {
		return nil
	}
	return cmp.Or(s.reloading.latest.Load(), s)
}

// Reload applies a broker's dynamic settings to future logins, without contacting an OAuth provider. After an error the
// previous settings stay in force. Calls must not overlap.
func (s *Service) Reload(dynamic map[string]string) error {
	r := &s.reloading
	dynamic = maps.Clone(dynamic)
	maps.DeleteFunc(dynamic, func(name, _ string) bool { return !IsDynamic(name) && !strings.HasSuffix(name, ".ssl.client.auth") })
	if maps.Equal(dynamic, r.dynamic) {
		return nil
	}
	o := r.options
	o.Static = o.Static.With("dynamic", dynamic)
	var l loader
	if err := l.load(o); err != nil {
		return err
	}
	for _, warning := range l.warnings {
		o.Logger.Warn(warning.Text)
	}
	for _, keys := range l.keySets {
		keys.logger = o.Logger
		keys.state.Store(&keySetState{}) // expired, so the first login loads the keys
		for _, cached := range r.keySets {
			if cached.url.String() == keys.url.String() {
				keys.state.Store(cached.state.Load())
			}
		}
	}
	if l.service.hashing = s.hashing; l.service.uncertified != nil {
		l.service.uncertified.hashing = s.hashing
	}
	l.service.replays = s.replays
	l.service.pacRealms = s.pacRealms
	r.dynamic, r.keySets = dynamic, l.keySets
	r.latest.Store(l.service)
	return nil
}
