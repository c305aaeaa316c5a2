//go:build synctests

package overload

import (
	"testing"
	"time"

	"github.com/sluicelog/sluice/compat/rigs/bubble"
)

func TestProblemOfACPULimit(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		r := startLogging(t, 1)
		bubble.LimitCPU(r.Brokers[0], 0.1)
		time.Sleep(40 * time.Second)

		cleared := r.Problem("cpu_throttled")
		r.Expect(0, `(?s)^healthy.*warning: node 1 is throttled by its CPU limit of 0.1 cores in (49|50) %`, "cluster health")
		r.Sluice("cluster wait --healthy")

		bubble.LimitCPU(r.Brokers[0], 0)
		cleared()
	})
}
