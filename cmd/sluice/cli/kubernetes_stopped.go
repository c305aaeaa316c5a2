package cli

import (
	"cmp"

	"github.com/sluicelog/sluice/cmd/sluice/cli/internal/kube"
)

// idleInPod replaces serve in a pod of the chart's stoppedNodes, so that kubectl exec can run the offline commands.
// It reads the configuration only for the address of the probes, because the configuration may be what is broken.
func (e *env) idleInPod(files []string) error {
	addr := ":9404"
	layers, _ := e.layers(files, nil)
	for _, layer := range layers {
		addr = cmp.Or(layer.Values["sluice.http.monitoring.listeners"], addr)
	}

	e.logger(false).Warn("this pod runs without its broker; to start it, remove its id from stoppedNodes and upgrade the release")
	return kube.Idle(e.ctx, addr)
}
