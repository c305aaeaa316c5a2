package config

// isListenerLimit reports whether a key with a listener prefix may also be set cluster-wide.
func isListenerLimit(key *Key) bool {
	return key.Name == "max.connections" || key.Name == "max.connection.creation.rate" || key.Name == "num.network.threads"
}

// ListenerLimit returns a numeric key as set with a listener's prefix, or else its default. A listener's limit applies
// in addition to the broker's, so the key without the prefix is not inherited.
func (l *Layers) ListenerLimit(listener, key string) int {
	r := l.brokerReader()
	r.text = func(name string) (string, bool) { return l.own(listenerPrefix(listener) + name) }
	return r.number(key)
}

// BrokerOverrides returns the dynamic settings of this broker alone. The map must not be changed.
func (l *Layers) BrokerOverrides() map[string]string { return l.broker }
