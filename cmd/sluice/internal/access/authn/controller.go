package authn

import (
	"slices"

	"github.com/sluicelog/sluice/controller/config"
)

// controllerListener loads the logins of the controller listener. Its users are valid for HTTP only on a dedicated
// controller. An error only keeps admin clients off that listener, because peers may authenticate by other means.
func (l *loader) controllerListener(settings scope) {
	listener, ok := settings.static.ControllerListener()
	if !ok {
		return
	}
	s, warnings := l.service, len(l.warnings)
	plain, oauth, scram := slices.Clip(s.plain), slices.Clip(s.oauth), slices.Clip(s.scram)
	settings.listener = listener.Name
	s.listeners[listener.Name], s.controllerErr = l.listener(settings, listener)
	dedicated := settings.static.IsDedicatedController()
	if !dedicated || s.controllerErr != nil {
		s.plain, s.oauth, s.scram = plain, oauth, scram
	}
	switch {
	case !dedicated:
		l.warnings = l.warnings[:warnings] // They repeat those of the client listeners.
	case listener.UsesSASL():
		s.someRequireCertificate = config.NewResolver(settings.static).Layers().TLS(listener.Name).ClientAuth == "required" && listener.UsesTLS()
	default: // The stored users of the brokers' mechanisms need no listener.
		for _, name := range settings.list("sasl.enabled.mechanisms") {
			if mechanism, ok := ScramMechanism(name); ok {
				s.scram = append(s.scram, mechanism)
			}
		}
	}
}

// HasUsers reports whether any password or token can be valid for HTTP.
func (s *Service) HasUsers() bool { return s != nil && len(s.plain)+len(s.scram)+len(s.oauth) > 0 }

// ControllerErr returns the reason why the controller listener cannot authenticate clients, or nil.
func (s *Service) ControllerErr() error { return s.current().controllerErr }
