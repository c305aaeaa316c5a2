package main

import (
	"cmp"
	"errors"
	"fmt"
	"path/filepath"
	"regexp"
	"slices"
	"time"
)

const (
	clientBrokers     = 3
	clientPartitions  = 12
	clientRecordBytes = 1000
	// lightRate is the records per second of the light load.
	lightRate = 200

	clientSpell = 3 * time.Second
	volumeSpell = 10 * time.Second
	// clientCPUGoal bounds the ratio of the brokers' CPU time in the rows that write to the local disk.
	clientCPUGoal = 0.4
)

var (
	defaultClients = []string{"Java", "librdkafka", "franz-go", "sarama", "kafka-go", "aiokafka", "KafkaJS"}
	volumeClients  = []string{"Java", "librdkafka"}
)

// clientRow is a load of one client library with its defaults.
type clientRow struct {
	client             string
	produces, consumes bool
	rate               int // records per second; 0 is full speed
	onVolumes          bool
}

func clientRows() (rows []clientRow) {
	add := func(clients []string, r clientRow) {
		for _, client := range clients {
			r.client = client
			rows = append(rows, r)
		}
	}

	add(defaultClients, clientRow{produces: true})
	add(defaultClients, clientRow{consumes: true})
	add(defaultClients, clientRow{produces: true, rate: lightRate})
	add(defaultClients, clientRow{produces: true, consumes: true, rate: lightRate})
	add(volumeClients, clientRow{produces: true, onVolumes: true})
	return rows
}

// chosenClientRows returns the matching rows of one kind of disk.
func chosenClientRows(only *regexp.Regexp, onVolumes bool) []clientRow {
	return slices.DeleteFunc(clientRows(), func(r clientRow) bool { return r.onVolumes != onVolumes || !only.MatchString(r.key()) })
}

func (r clientRow) key() string {
	role := "producer and group"
	if !r.consumes {
		role = "producer"
	} else if !r.produces {
		role = "group"
	}

	speed := "full speed"
	if r.rate > 0 {
		speed = fmt.Sprintf("%d/s", r.rate)
	}

	disk := "local"
	if r.onVolumes {
		disk = "volumes"
	}
	return fmt.Sprintf("%s %s, %s, %s", r.client, role, speed, disk)
}

func (r clientRow) readsBacklog() bool { return !r.produces }

// clientLine is one figure of a row.
type clientLine struct {
	line
	ofRun func(clientResult) float64
}

// cost is the figure for the brokers' CPU time.
func (r clientRow) cost() clientLine {
	cost := clientLine{line: cpu, ofRun: clientResult.cpuPerGB}
	if r.rate > 0 {
		cost = clientLine{line: line{what: "broker CPU ms/record", format: "%.3f", less: true}, ofRun: clientResult.millisPerRecord}
	}
	if r.produces && !r.onVolumes {
		cost.goal = clientCPUGoal
	}
	return cost
}

func (r clientRow) lines() []clientLine {
	return []clientLine{
		{line: rate, ofRun: clientResult.rate},
		r.cost(),
		{line: figure("% of broker CPU in the kernel", "%.0f"), ofRun: clientResult.kernelPercent},
		{line: figure("cores of the brokers", "%.2f"), ofRun: func(c clientResult) float64 { return c.cores(c.used.brokers) }},
		{line: figure("cores of the client", "%.2f"), ofRun: func(c clientResult) float64 { return c.cores(c.used.clients) }},
	}
}

// describe is the line of one run.
func (r clientRow) describe(c clientResult) string {
	cost := r.cost()
	return fmt.Sprintf("%d records in %.1f s, %.0f/s, %.3f %s, %.0f %% in the kernel; cores: brokers %.2f, client %.2f, JIT %.2f, idle %.2f",
		c.records, c.took.Seconds(), c.rate(), cost.ofRun(c), cost.what, c.kernelPercent(),
		c.cores(c.used.brokers), c.cores(c.used.clients), c.cores(c.used.compilers), c.cores(c.used.idle))
}

// clientConditions describes the loads of -clients.
func (s settings) clientConditions() string {
	return fmt.Sprintf("Kafka 4.4.0 warmed up for at most %s, or half of that on the volumes. Its JIT compilers' CPU time is excluded.\n"+
		"%d brokers, %d partitions, %d replicas, keyed records of %d random bytes. Clients have their defaults, and a group has one member.\n"+
		"%s There, a rate includes a final sync, and Kafka's volumes are synced all the time. Sluice with its defaults and %q.",
		s.warm, clientBrokers, clientPartitions, clientBrokers, clientRecordBytes, s.volume.disk(), s.with)
}

// runClients measures the rows whose names match, first on the local disk and then on the volumes.
func (s settings) runClients(t *table, binary string, only *regexp.Regexp) error {
	local := chosenClientRows(only, false)
	cloud := chosenClientRows(only, true)
	if len(local)+len(cloud) == 0 {
		return fmt.Errorf("no row of -clients matches %q", only)
	}

	programs, err := installClientPrograms(s.dir)
	if err != nil {
		return err
	}

	if len(local) > 0 {
		stage := clientStage{settings: s, programs: programs, home: filepath.Join(s.dir, "local")}
		stage.spell = cmp.Or(s.spell, clientSpell)
		err = stage.run(t, binary, local)
	}
	if len(cloud) > 0 {
		stage := clientStage{settings: s, programs: programs, home: filepath.Join(s.dir, "volumes")}
		stage.spell = cmp.Or(s.spell, volumeSpell)
		stage.warm /= 2 // It has few loads to compile.
		err = errors.Join(err, stage.run(t, binary, cloud))
	}
	return errors.Join(err, t.print(s.out))
}
