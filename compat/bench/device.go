package main

import (
	"fmt"
	"os"
	"strconv"
	"strings"

	"golang.org/x/sys/unix"
)

// sectorBytes is the unit of /proc/diskstats on every device.
const sectorBytes = 512

// deviceWrites counts the completed write requests of a block device, from all processes.
type deviceWrites struct{ Requests, Bytes int64 }

var (
	writesPerRecord = line{what: "device writes/record", format: "%.3f", less: true,
		of: func(r loadResult) float64 { return float64(r.Device.Requests) / float64(r.Records) }}
	writeAmplification = line{what: "device bytes/payload byte", format: "%.1f", less: true,
		of: func(r loadResult) float64 { return float64(r.Device.Bytes) / float64(r.Bytes) }}
)

func (w deviceWrites) since(before deviceWrites) deviceWrites {
	return deviceWrites{w.Requests - before.Requests, w.Bytes - before.Bytes}
}

// writesTo reads the counters of the device that holds dir. They are zero if it is not a block device.
func writesTo(dir string) (w deviceWrites) {
	var stat unix.Stat_t
	stats, err := os.ReadFile("/proc/diskstats")
	if err != nil || unix.Stat(dir, &stat) != nil {
		return w
	}
	for row := range strings.Lines(string(stats)) {
		f := strings.Fields(row)
		if len(f) > 9 && f[0] == fmt.Sprint(unix.Major(stat.Dev)) && f[1] == fmt.Sprint(unix.Minor(stat.Dev)) {
			requests, _ := strconv.ParseInt(f[7], 10, 64)
			sectors, _ := strconv.ParseInt(f[9], 10, 64)
			return deviceWrites{requests, sectors * sectorBytes}
		}
	}
	return w
}
