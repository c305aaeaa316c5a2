package main

import (
	"flag"
	"fmt"

	"github.com/sluicelog/sluice/compat/rigs/overload"
)

// overloadSettings are the flags of -overload.
type overloadSettings struct {
	on    bool
	scale float64
}

func (s *overloadSettings) register(f *flag.FlagSet) {
	f.BoolVar(&s.on, "overload", false, "measure a small application beside bulk loads; needs root, /dev/fuse, xfsprogs and tc")
	f.Float64Var(&s.scale, "overload-scale", 1, "with -overload, multiplies the bytes of each load; the volumes take that much memory")
}

// overloadJob is what runs beside the application.
type overloadJob int

const (
	writeJob   overloadJob = iota
	idleJob                // nothing, for ten seconds
	replayJob              // a consumer reads the load's records, which are not in the page cache
	restartJob             // a write during which the last broker is killed and started again
	gatherJob              // the last broker receives the load's records from all others
)

// overloadRow fills one resource.
type overloadRow struct {
	name                string
	brokers, partitions int
	mibps, iops         float64 // of each volume
	link                string  // the rate of each broker's replication, as tc takes it; "" for no limit
	relaxed             bool    // the durability of the load's topic
	job                 overloadJob
	load                overload.Load
}

func (r overloadRow) key() string { return fmt.Sprintf("RF %d, %s", r.brokers, r.name) }

// overloadRows gives three brokers a quarter of a cloud volume's bandwidth each, so that two cores can fill them.
func overloadRows() []overloadRow {
	const large, small = 1_000_000, 16 << 10
	load := func(clients, acks, batchBytes int, megabytes int64) overload.Load {
		return overload.Load{Clients: clients, Acks: acks, BatchBytes: batchBytes, RecordBytes: 1000, Bytes: megabytes * 1e6}
	}
	three := func(name string, job overloadJob, l overload.Load) overloadRow {
		return overloadRow{name: name, brokers: 3, partitions: 12, mibps: 32, iops: 3000, job: job, load: l}
	}

	links := three("links of 100 Mbit/s, 10 clients", writeJob, load(10, -1, large, 500))
	links.link = "100mbit"

	operations := func(brokers, partitions int, iops float64, megabytes int64) overloadRow {
		name := fmt.Sprintf("%.0f IOPS, %d partitions, 100 clients", iops, partitions)
		return overloadRow{name: name, brokers: brokers, partitions: partitions, mibps: 125, iops: iops, load: load(100, -1, small, megabytes)}
	}

	cpu := three("CPU, 100 clients, one record in a batch", writeJob, load(100, 1, 512, 300))
	cpu.mibps, cpu.load.RecordBytes = 125, 300

	single := overloadRow{name: "125 MiB/s, 10 clients", brokers: 1, partitions: 12, mibps: 125, iops: 3000}
	single.load = load(10, -1, large, 3000)

	unsynced := single
	unsynced.name += ", relaxed"
	unsynced.relaxed = true

	gather := overloadRow{name: "125 MiB/s, four brokers send to one", brokers: 5, partitions: 20, mibps: 125, iops: 3000, job: gatherJob}
	gather.load = load(10, -1, large, 1600)

	return []overloadRow{
		single, unsynced,
		three("no load", idleJob, overload.Load{}),
		three("32 MiB/s, 10 clients", writeJob, load(10, -1, large, 1000)),
		three("32 MiB/s, 10 clients, beyond the page cache", writeJob, load(10, -1, large, 2400)),
		three("32 MiB/s, 1 client, acks=1", writeJob, load(1, 1, large, 1000)),
		three("32 MiB/s, 1 client, acks=0", writeJob, load(1, 0, large, 1000)),
		three("32 MiB/s, 300 clients, small batches", writeJob, load(300, -1, small, 1000)),
		three("32 MiB/s, 300 clients, large batches", writeJob, load(300, -1, large, 1000)),
		three("32 MiB/s, a replay", replayJob, load(10, -1, large, 1000)),
		three("32 MiB/s, 10 clients, a broker returns", restartJob, load(10, -1, large, 2400)),
		operations(1, 300, 750, 2000),
		operations(1, 2000, 3000, 2000),
		operations(3, 300, 750, 1000),
		operations(3, 300, 300, 600),
		links, cpu, gather,
	}
}
