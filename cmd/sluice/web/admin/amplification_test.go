package admin

import (
	"testing"
	"time"
)

func TestAmplificationCoversTheLastMinutes(t *testing.T) {
	var a amplification
	now := writeSample{at: time.Unix(1, 0), device: 1 << 40, appended: 5}
	if got := a.ratio(now); got != 0 {
		t.Errorf("the first scrape gives %v", got)
	}
	for _, c := range []struct {
		device, appended int64
		want             float64
	}{{200, 100, 2}, {100, 100, 1}, {7, 0, 0}} {
		var got float64
		for range 8 {
			now = writeSample{now.at.Add(amplificationWindow / 4), now.device + c.device, now.appended + c.appended}
			got = a.ratio(now)
		}
		if got != c.want {
			t.Errorf("%+v: got %v", c, got)
		}
	}
}

func TestDeviceCountsOnce(t *testing.T) {
	dir := t.TempDir()
	twice, once := deviceBytes(dir, dir, "", dir+"/missing"), deviceBytes(dir)
	if twice > once {
		t.Errorf("a device that is named twice wrote %d bytes, and later %d", twice, once)
	}
}
