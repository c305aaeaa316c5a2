package authn

import (
	"slices"

	"github.com/sluicelog/sluice/cmd/sluice/internal/scramkey"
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
	s.listeners[listener.Name], s.controllerErrs[listener.Name] = l.listener(settings, listener)
	dedicated := settings.static.IsDedicatedController()
	if !dedicated || s.controllerErrs[listener.Name] != nil {
		s.plain, s.oauth, s.scram = plain, oauth, scram
	}
	switch {
	case !dedicated:
		l.warnings = l.warnings[:warnings] // They repeat those of the client listeners.
	case listener.UsesSASL():
		s.someRequireCertificate = config.NewResolver(settings.static).Layers().TLS(listener.Name).ClientAuth == "required" && listener.UsesTLS()
	default: // The stored users of the brokers' mechanisms need no listener.
		for _, name := range settings.list("sasl.enabled.mechanisms") {
			if mechanism, ok := scramkey.Mechanism(name); ok {
				s.scram = append(s.scram, mechanism)
			}
		}
	}
}

// furtherControllerListeners loads the logins of the other controller listeners. Their users are not valid for HTTP.
func (l *loader) furtherControllerListeners(settings scope) {
	s := l.service
	plain, oauth, scram := slices.Clip(s.plain), slices.Clip(s.oauth), slices.Clip(s.scram)

	further, _ := settings.static.FurtherControllerListeners() // The node logs the error.
	for _, listener := range further {
		settings.listener = listener.Name
		s.listeners[listener.Name], s.controllerErrs[listener.Name] = l.listener(settings, listener)
	}
	s.plain, s.oauth, s.scram = plain, oauth, scram
}

// HasUsers reports whether any password or token can be valid for HTTP.
func (s *Service) HasUsers() bool { return s != nil && len(s.plain)+len(s.scram)+len(s.oauth) > 0 }

// ControllerErr returns the reason why a controller listener cannot authenticate clients, or nil.
func (s *Service) ControllerErr(listener string) error { return s.current().controllerErrs[listener] }
