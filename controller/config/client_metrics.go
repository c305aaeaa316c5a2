package config

import (
	"regexp"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/sluicelog/sluice/kafkaproto"
)

const (
	sourceClientMetrics       Source = 7
	maxSubscriptionValueBytes        = 8 << 10
)

var clientMetricsKeys = []Key{
	{
		Name: "interval.ms", Type: Int, Default: "300000", Valid: between(100, 3_600_000), FeatureLevel: 5,
		Doc: "The push interval of the subscription.",
	},
	{Name: "match", Type: List, FeatureLevel: 5, Doc: "The clients of the subscription, as selector=regex pairs."},
	{Name: "metrics", Type: List, FeatureLevel: 5, Doc: "The prefixes of the subscribed metrics, or * for all."},
}

var clientSelectors = []string{
	"client_id", "client_instance_id", "client_software_name", "client_software_version", "client_source_address", "client_source_port",
}

// ClientMetrics is the registry of the settings of client metrics subscriptions (KIP-714).
type ClientMetrics struct{}

// Key finds a setting by name.
func (ClientMetrics) Key(name string) (*Key, bool) { return find(clientMetricsKeys, name) }

// Canonical validates a value and returns its canonical spelling.
func (c ClientMetrics) Canonical(name, value string) (string, error) {
	key, ok := c.Key(name)
	if !ok {
		return "", kafkaproto.Faultf(kerr.InvalidRequest, "Unknown client metrics configuration: %.80q", name)
	}
	if len(value) > maxSubscriptionValueBytes {
		return "", kafkaproto.Faultf(kerr.InvalidConfig, "%s must be at most %d bytes", name, maxSubscriptionValueBytes)
	}
	if _, err := parseType(name, key.Type, value); err != nil {
		return "", kafkaproto.Faultf(kerr.InvalidConfig, "%v", err)
	}
	value, err := key.Parse(value)
	if err != nil {
		return "", kafkaproto.Faultf(kerr.InvalidRequest, "%v", err)
	}
	if slices.Contains(splitList(value), "") {
		return "", kafkaproto.Faultf(kerr.InvalidConfig, "%s must not have empty items", name)
	}
	if name != "match" {
		return value, nil
	}
	for _, item := range splitList(value) {
		selector, pattern, _ := strings.Cut(item, "=")
		if _, err := regexp.Compile(pattern); err != nil || pattern == "" || strings.Contains(pattern, "=") ||
			!slices.Contains(clientSelectors, strings.TrimSpace(selector)) {
			return "", kafkaproto.Faultf(kerr.InvalidConfig, "match: %.80q is not selector=regex with one of the selectors %s",
				item, strings.Join(clientSelectors, ", "))
		}
	}
	return value, nil
}

// Describe lists the settings of a subscription, sorted by name.
func (c ClientMetrics) Describe(values map[string]string) []Entry {
	return new(Layers).describeOverrides(clientMetricsKeys, values, sourceClientMetrics, func(name string, _ map[string]string) (string, bool) {
		if value, ok := values[name]; ok {
			return value, true
		}
		key, _ := c.Key(name)
		return key.Default, true
	})
}
