//go:build synctests

package overload

import (
	"regexp"
	"strconv"
	"testing"
	"time"

	"github.com/sluicelog/sluice/compat/internal/bubble"
	"github.com/sluicelog/sluice/compat/internal/site"
)

// metric returns the value of a series on a broker.
func (r *rig) metric(broker int, series string) float64 {
	text, err := site.Get(r.Brokers[broker-1].HTTP(), "/metrics")
	r.Must(err)

	found := regexp.MustCompile(`(?m)^` + regexp.QuoteMeta(series) + ` (\S+)$`).FindStringSubmatch(text)
	if found == nil {
		r.T.Fatalf("broker %d has no series %s", broker, series)
	}

	value, err := strconv.ParseFloat(found[1], 64)
	r.Must(err)
	return value
}

const diskWindow = `sluice_admission_window_bytes{resource="disk"}`

// TestSwitch changes the delay while writers wait.
//
// Dynamic settings: sluice.admission.delay.ms.
func TestSwitch(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		const rate = diskRate / 8
		r := startLedByFirst(t)
		for _, b := range r.Brokers {
			bubble.LimitDisk(b, "bulk", rate)
		}

		load := lasting(2*time.Second, 1, 1, 256<<10)
		await := r.begin(load)
		time.Sleep(5 * time.Second)
		usual := r.metric(1, diskWindow)
		if used := r.metric(1, `sluice_admission_window_used_bytes{resource="disk"}`); usual == 0 || used < usual {
			t.Errorf("the window has %v bytes, and %v are used", usual, used)
		}

		r.Sluice("config set broker sluice.admission.delay.ms=120")
		time.Sleep(5 * time.Second)
		if longer := r.metric(1, diskWindow); longer < 2*usual {
			t.Errorf("three times the delay has changed the window from %v to %v bytes", usual, longer)
		}

		before := r.written(1)
		r.Sluice("config set broker 1 sluice.admission.delay.ms=0")
		time.Sleep(time.Second / 4)
		if after := r.written(1); before > load.Bytes*3/4 || after < load.Bytes*9/10 || r.metric(1, diskWindow) != 0 {
			t.Errorf("of %d bytes, %d were appended with admission, and %d without", load.Bytes, before, after)
		}
		await()

		r.Sluice("config set broker 1 --unset sluice.admission.delay.ms")
		time.Sleep(time.Second / 4) // Another broker may have answered.
		const slowed = `sluice_writes_slowed_seconds_total{cause="disk"}`
		waited := r.metric(1, slowed)
		r.Must(lasting(time.Second, 1, 1, 256<<10).Run(t.Context(), r.Seeds(), "bulk"))
		if r.metric(1, slowed) < waited+1 {
			t.Error("admission has stayed disabled")
		}
	})
}

func TestSwitchInTheFile(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		r := startEmpty(t, 3, "sluice.admission.delay.ms=0")
		r.Sluice("topic create bulk -p 3 -r 3")
		r.begin(lasting(time.Second, 1, 1, 1<<20))()
		if waited := r.metric(1, `sluice_produce_wait_seconds_total{part="admission"}`); waited > 0 {
			t.Errorf("the load has waited for %v s", waited)
		}
	})
}
