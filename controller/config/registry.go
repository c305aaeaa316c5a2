package config

// The names of the schema registry's settings.
const (
	RegistryListenersKey = "sluice.schema.registry.listeners"
	RegistryFallbackKey  = "sluice.schema.registry.port.fallback"
	RegistryURLKey       = "sluice.schema.registry.advertised.url"
	RegistryFollowKey    = "sluice.schema.registry.follow.topic"
)
