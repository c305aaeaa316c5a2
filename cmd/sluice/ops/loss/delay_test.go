package loss

import (
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/sluicelog/sluice/cmd/sluice/ops/settings"
	"github.com/sluicelog/sluice/controller/config"
)

// The cluster's delay stays in force, so the check needs no client.
func TestUnsettingTheDelayOfOneBrokerLosesNothing(t *testing.T) {
	unset := []kadm.AlterConfig{{Op: kadm.DeleteConfig, Name: config.DeleteDelayKey}}
	if report, err := Of(t.Context(), nil, settings.Broker(1), unset); len(report.Lost) > 0 || err != nil {
		t.Errorf("got %+v, %v", report, err)
	}
}
