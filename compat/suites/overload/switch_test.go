//go:build synctests

package overload

import (
	"regexp"
	"slices"
	"strconv"
	"testing"
	"time"

	"github.com/sluicelog/sluice/compat/rigs/bubble"
	"github.com/sluicelog/sluice/compat/rigs/site"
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

// median samples a gauge of broker 1 for two seconds. One sample says little: each commit round empties a part of a window
// and changes its limit, and the writers may then wait for the other window.
func (r *rig) median(series string) float64 {
	samples := make([]float64, 15)
	for i := range samples {
		time.Sleep(137 * time.Millisecond)
		samples[i] = r.metric(1, series)
	}

	slices.Sort(samples)
	r.T.Logf("%s: %.0f", series, samples)
	return samples[len(samples)/2]
}

const diskWindow = `sluice_admission_window_bytes{resource="disk"}`

// TestSwitch changes the delay while writers wait. Five times the delay gives a window of about five times the size.
//
// Dynamic settings: sluice.admission.delay.ms.
func TestSwitch(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		const rate = diskRate / 8
		r := startLedByFirst(t)
		r.acknowledgeEarly("bulk") // Otherwise the writer's five requests would bound its backlog.
		for _, b := range r.Brokers {
			bubble.LimitDisk(b, "bulk", rate)
		}

		load := lasting(3*time.Second, 1, 1, 256<<10)
		await := r.begin(load)
		time.Sleep(4 * time.Second) // A load starts with a shorter delay.
		usual := r.median(diskWindow)
		if used := r.median(`sluice_admission_window_used_bytes{resource="disk"}`); used == 0 || used < usual/4 {
			t.Errorf("the window has %v bytes, and %v are used", usual, used)
		}

		r.Sluice("config set broker sluice.admission.delay.ms=200")
		time.Sleep(3 * time.Second)
		if longer := r.median(diskWindow); longer < 2*usual {
			t.Errorf("five times the delay has changed the window from %v to %v bytes", usual, longer)
		}

		// In a second, admission would let in at most what the disk syncs and one round.
		left := load.Bytes - r.written(1)
		r.Sluice("config set broker 1 sluice.admission.delay.ms=0")
		time.Sleep(time.Second)
		stillLeft := load.Bytes - r.written(1)
		t.Logf("%d bytes were left with admission, and %d a second later", left, stillLeft)
		if left < 4*rate || stillLeft > rate/2 || r.metric(1, diskWindow) != 0 {
			t.Error("the load has not waited with admission, or still waits without")
		}
		await()

		r.Sluice("config set broker 1 --unset sluice.admission.delay.ms")
		r.Poll("the window to return", func() bool { return r.metric(1, diskWindow) > 0 })

		waited := r.slowed()
		r.Must(lasting(time.Second, 1, 1, 256<<10).Run(t.Context(), r.Seeds(), "bulk"))
		waited = r.slowed() - waited
		t.Logf("the next load has waited for %.1f s", waited)
		if waited < 1 {
			t.Error("admission has stayed disabled")
		}
	})
}

// slowed returns the seconds for which broker 1 has slowed writers. With equal disks, the cause varies.
func (r *rig) slowed() (seconds float64) {
	for _, cause := range []string{"disk", "replication", "catch_up"} {
		seconds += r.metric(1, `sluice_writes_slowed_seconds_total{cause="`+cause+`"}`)
	}
	return seconds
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
