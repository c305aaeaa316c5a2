package meta

import (
	"errors"
	"maps"
	"unicode/utf8"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/sluicelog/sluice/controller/config"
	"github.com/sluicelog/sluice/kafkaproto"
)

const (
	resourceClientMetrics ResourceType = 16

	maxSubscriptions         = 1000
	maxSubscriptionNameBytes = 1024
)

// clientMetricsRecord replaces a client metrics subscription (KIP-714). An empty Config removes it.
type clientMetricsRecord struct {
	Name   string            `json:"name"`
	Config map[string]string `json:"config,omitempty"`
}

func (clientMetricsRecord) form() (string, int) { return "CLIENT_METRICS_RECORD", 0 }

func (r clientMetricsRecord) apply(i *Image) error {
	switch {
	case r.Name == "":
		return errors.New("empty subscription name")
	case len(r.Config) == 0:
		i.clientMetrics = treeDelete(i.clientMetrics, r.Name)
	default:
		i.clientMetrics = treeSet(i.clientMetrics, r.Name, r)
	}
	return nil
}

// ClientMetrics returns the settings of a client metrics subscription. The map must not be changed.
func (i *Image) ClientMetrics(name string) map[string]string {
	r, _ := treeGet(i.clientMetrics, name)
	return r.Config
}

// ClientMetricsNames returns the names of the client metrics subscriptions, in order.
func (i *Image) ClientMetricsNames() (names []string) {
	for r := range treeAll(i.clientMetrics) {
		names = append(names, r.Name)
	}
	return names
}

func (e *execution) alterClientMetrics(r AlterResource, replace bool) (Record, error) {
	if r.Name == "" || len(r.Name) > maxSubscriptionNameBytes || !utf8.ValidString(r.Name) {
		return nil, kafkaproto.Faultf(kerr.InvalidRequest, "A subscription name must be 1 to %d bytes of UTF-8.", maxSubscriptionNameBytes)
	}
	var keys config.ClientMetrics
	old := e.image.ClientMetrics(r.Name)
	next, err := altered(old, r.Ops, replace, keyRules{
		list:      func(string) bool { return false }, // Kafka rejects APPEND and SUBTRACT here.
		canonical: keys.Canonical,
	})
	if err != nil || maps.Equal(old, next) {
		return nil, err
	}
	if err := e.checkSettings(next, keys.Key); err != nil {
		return nil, err
	}
	if old == nil {
		if e.newSubscriptions++; treeLen(e.image.clientMetrics)+e.newSubscriptions > maxSubscriptions {
			return nil, kafkaproto.Faultf(kerr.PolicyViolation, "The cluster has the maximum of %d subscriptions.", maxSubscriptions)
		}
	}
	return clientMetricsRecord{Name: r.Name, Config: next}, nil
}
