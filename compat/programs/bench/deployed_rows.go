package main

import (
	"fmt"
	"strconv"
	"time"
)

// clientLibrary is the client of an application. apps/start takes these names.
type clientLibrary string

const (
	franzGo    clientLibrary = "franz-go"
	javaClient clientLibrary = "Java"
	librdkafka clientLibrary = "librdkafka"
)

// The rows whose CPU shows what a partition costs. Random keys give both about 600 batches a second, in 30 requests.
const (
	fewPartitionsRow  = "same batches, 96 partitions"
	manyPartitionsRow = "same batches, 1,000 partitions"
)

// deployedRow is an application's load.
type deployedRow struct {
	name       string
	client     clientLibrary
	load       loadOptions
	charted    bool // a point of the sweep
	backlog    bool // a second group drains a backlog while older segments are deleted
	sluiceOnly bool
}

// usualRow has four producers and a group of four on 96 partitions. Only franz-go uses the linger.
func usualRow(client clientLibrary, rate int) deployedRow {
	return deployedRow{
		name:   fmt.Sprintf("%s, %s/s", client, groupDigits(strconv.Itoa(rate))),
		client: client,
		load: loadOptions{
			Partitions: 96, Size: 1024, ByKey: true, Rate: rate, Producers: 4, Members: 4, Linger: 5 * time.Millisecond,
			Warm: 4 * time.Second, Spell: 12 * time.Second,
		},
	}
}

func deployedRows() []deployedRow {
	var rows []deployedRow
	for _, rate := range []int{200, 500, 2000, 5000, 10_000, 20_000} {
		row := usualRow(franzGo, rate)
		row.charted = true
		if rate < 1000 {
			row.load.Spell = 20 * time.Second // A p99 needs enough records.
		}
		rows = append(rows, row)
	}

	for _, client := range []clientLibrary{javaClient, librdkafka} {
		for _, rate := range []int{200, 2000} {
			row := usualRow(client, rate)
			if client == javaClient {
				row.load.Warm = 10 * time.Second // The client's JVM starts cold.
			}
			rows = append(rows, row)
		}
	}

	wide := usualRow(franzGo, 500)
	wide.name = "1,000 partitions, 500/s"
	wide.load.Partitions = 1000
	wide.load.Warm = 10 * time.Second

	draining := usualRow(franzGo, 2000)
	draining.name = "backlog and retention, 2,000/s"
	draining.backlog = true
	draining.load.Spell = 24 * time.Second // Both systems must drain the backlog while the producers write.

	return append(rows, wide, draining, sameBatchesRow(fewPartitionsRow, 96, 960), sameBatchesRow(manyPartitionsRow, 1000, 630))
}

func sameBatchesRow(name string, partitions, rate int) deployedRow {
	row := usualRow(franzGo, rate)
	row.name = name
	row.sluiceOnly = true
	row.load.Partitions = partitions
	row.load.Producers = 1
	row.load.Members = 0
	row.load.Linger = 100 * time.Millisecond
	row.load.Warm = 10 * time.Second
	return row
}

// within shortens the measurement and the load before it to a limit each. 0 is no limit.
func (r deployedRow) within(limit time.Duration) deployedRow {
	if limit > 0 {
		r.load.Warm = min(r.load.Warm, limit)
		r.load.Spell = min(r.load.Spell, limit)
	}
	return r
}
