package main

import (
	"fmt"
	"os"
	"strconv"
	"strings"
	"time"

	"golang.org/x/sys/unix"
)

// sectorBytes is the unit of /proc/diskstats on every device.
const sectorBytes = 512

// deviceWrites counts the completed write requests of a block device, from all processes.
type deviceWrites struct{ Requests, Bytes int64 }

var (
	writesPerRecord = line{what: "device writes/record", format: "%.3f", less: true,
		of: func(r loadResult) float64 { return float64(r.Device.Requests) / float64(r.Records) }}
	writeAmplification = line{what: "device bytes/payload byte", format: "%.2f", less: true,
		of: func(r loadResult) float64 { return float64(r.Device.Bytes) / float64(r.Bytes) }}
)

func (w deviceWrites) since(before deviceWrites) deviceWrites {
	return deviceWrites{w.Requests - before.Requests, w.Bytes - before.Bytes}
}

// writesTo reads the counters of the device that holds dir. They are zero if it is not a block device.
func writesTo(dir string) deviceWrites {
	return deviceWrites{diskStat(dir, statWrites), diskStat(dir, statWrittenSectors) * sectorBytes}
}

// awaitDiscards waits until the device of dir has discarded the blocks of deleted files, which continues after a sync.
func awaitDiscards(dir string) {
	for before := int64(-1); before != diskStat(dir, statDiscards); time.Sleep(300 * time.Millisecond) {
		before = diskStat(dir, statDiscards)
	}
}

// The columns of /proc/diskstats, from 0.
const statReads, statReadSectors, statWrites, statWrittenSectors, statDiscards = 3, 5, 7, 9, 14

func diskStat(dir string, column int) (n int64) {
	var stat unix.Stat_t
	stats, err := os.ReadFile("/proc/diskstats")
	if err != nil || unix.Stat(dir, &stat) != nil {
		return 0
	}
	device := uint64(stat.Dev) //nolint:unconvert // It is an int32 on macOS.
	for row := range strings.Lines(string(stats)) {
		f := strings.Fields(row)
		if len(f) > column && f[0] == fmt.Sprint(unix.Major(device)) && f[1] == fmt.Sprint(unix.Minor(device)) {
			n, _ = strconv.ParseInt(f[column], 10, 64)
		}
	}
	return n
}
