package volumes

import (
	"bytes"
	"log/slog"
	"strings"
	"testing"

	"github.com/sluicelog/sluice/cmd/sluice/broker/host"
)

func TestEachShortageIsLoggedOnce(t *testing.T) {
	const size = 1e9 // so the threshold is 100 MB
	var logged bytes.Buffer
	m := &Monitor{env: &host.Env{Logger: slog.New(slog.NewTextHandler(&logged, nil))}}
	stored := func() int64 { return 0 }

	for _, step := range []struct {
		headroom int64
		warnings int
	}{{500e6, 0}, {90e6, 1}, {27e6, 1}, {110e6, 1}, {90e6, 1}, {200e6, 1}, {90e6, 2}} {
		m.warnOnce(&sample{data: &volume{size: size}, headroom: step.headroom, filling: isFilling(size, step.headroom, stored)}, stored)
		if got := strings.Count(logged.String(), "filling up"); got != step.warnings {
			t.Fatalf("%d warnings at a headroom of %d, want %d", got, step.headroom, step.warnings)
		}
	}
}
