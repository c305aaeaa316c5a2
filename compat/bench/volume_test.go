package main

import (
	"testing"
	"time"
)

func TestVolumeCharges(t *testing.T) {
	const mib, page = 1 << 20, modelPageBytes
	now := time.Now()
	for name, c := range map[string]struct {
		do   func(v *volume) time.Time
		want deviceWrites
		took time.Duration
	}{
		"a large write is limited by bandwidth": {func(v *volume) time.Time {
			v.write("a", 0, mib)
			return v.sync(now, "a")
		}, deviceWrites{4, mib}, mib * 8},
		"scattered pages are limited by IOPS": {func(v *volume) time.Time {
			for i := range int64(30) {
				v.write("a", 2*i*page, 1)
			}
			return v.syncAll(now)
		}, deviceWrites{30, 30 * page}, 10 * time.Millisecond},
		"a page counts once for each sync": {func(v *volume) time.Time {
			v.write("a", 0, 10)
			v.write("a", 10, 10)
			v.sync(now, "a")
			v.write("a", 20, 10)
			v.write("b", 0, 10)
			return v.sync(now, "a")
		}, deviceWrites{2, 2 * page}, modelLatency},
		"writeback of a range delays the sync of another file": {func(v *volume) time.Time {
			v.write("a", 0, 2*mib)
			v.writeBack(now, "a", 0, mib)
			return v.sync(now, "b")
		}, deviceWrites{4, mib}, mib * 8},
		"a direct write needs no sync": {func(v *volume) time.Time {
			return v.writeDirect(now, "a", 0, mib)
		}, deviceWrites{4, mib}, mib * 8},
		"a sync after a direct write is free": {func(v *volume) time.Time {
			v.writeDirect(now, "a", 0, page)
			return v.sync(now, "a")
		}, deviceWrites{1, page}, 0},
	} {
		var v volume
		if took := c.do(&v).Sub(now); v.written != c.want || took != c.took {
			t.Errorf("%s: wrote %+v in %s, want %+v in %s", name, v.written, took, c.want, c.took)
		}
	}
}
