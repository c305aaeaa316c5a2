package authn

import (
	"slices"
)

// controllerListener loads the logins of the controller listener. Its users are not valid for HTTP. An error only keeps
// admin clients off that listener, because peers may authenticate by other means.
func (l *loader) controllerListener(settings scope) {
	listener, ok := settings.static.ControllerListener()
	if !ok {
		return
	}
	s, warnings := l.service, len(l.warnings)
	plain, oauth, scram := slices.Clip(s.plain), slices.Clip(s.oauth), slices.Clip(s.scram)
	settings.listener = listener.Name
	s.listeners[listener.Name], s.controllerErr = l.listener(settings, listener)
	s.plain, s.oauth, s.scram = plain, oauth, scram
	if !settings.static.IsDedicatedController() {
		l.warnings = l.warnings[:warnings] // They repeat those of the client listeners.
	}
}

// ControllerErr returns the reason why the controller listener cannot authenticate clients, or nil.
func (s *Service) ControllerErr() error { return s.current().controllerErr }
