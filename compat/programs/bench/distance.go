package main

import (
	"errors"
	"fmt"
	"os"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"
)

// distances are the round trips between brokers, longest first: see link.setRoundTrip.
type distances []time.Duration

func (d *distances) String() string { return fmt.Sprint(*d) }

// Set implements flag.Value.
func (d *distances) Set(text string) error {
	*d = nil
	for field := range strings.SplitSeq(text, ",") {
		ms, err := strconv.Atoi(field)
		if err != nil || ms < 1 || ms > 1000 {
			return fmt.Errorf("%q is not a round trip of 1 to 1000 milliseconds", field)
		}
		*d = append(*d, time.Duration(ms)*time.Millisecond)
	}

	slices.Sort(*d)
	slices.Reverse(*d)
	return nil
}

// regional is the least round trip at which the network limits a load, rather than the processor.
const regional = 10 * time.Millisecond

// distantCase is an experiment at one round trip.
type distantCase struct {
	experiment
	roundTrip time.Duration
}

func distanceName(roundTrip time.Duration, what string) string {
	return fmt.Sprintf("%d ms: %s", roundTrip.Milliseconds(), what)
}

// distanceCases puts the replacements last, because each leaves Kafka with a broker that is not warmed up.
func distanceCases(all distances) (cases []distantCase) {
	for _, roundTrip := range all {
		for _, c := range distanceLoads(roundTrip) {
			cases = append(cases, distantCase{c, roundTrip})
		}
		cases = append(cases, distantCase{farMirrorCase{roundTrip}, roundTrip})
	}
	for _, roundTrip := range all {
		cases = append(cases, distantCase{replaceCase{roundTrip}, roundTrip})
	}
	return cases
}

func distanceLoads(roundTrip time.Duration) (all []benchCase) {
	add := func(what string, o loadOptions, lines ...line) {
		o.Warm = max(o.Warm, time.Second+5*roundTrip)
		o.Spell = max(3*time.Second, 50*roundTrip)
		all = append(all, benchCase{name: distanceName(roundTrip, what), brokers: 3, ours: strict, their: unsynced, load: o, lines: lines})
	}

	add("1 waiting client, 200 B", loadOptions{Kind: "produce", Partitions: 1, Size: 200, ByKey: true, Waiting: 1}, median)
	add("100 waiting clients, keyed 200 B, 12 partitions",
		loadOptions{Kind: "produce", Partitions: 12, Size: 200, ByKey: true, Waiting: 100}, rate, tail)
	add("large batches, 1 KiB, 12 partitions",
		loadOptions{Kind: "produce", Partitions: 12, Size: 1024, Linger: 5 * time.Millisecond}, mebibytes)
	add("end to end at 1000/s, 1 KiB, 12 partitions", loadOptions{Kind: "e2e", Partitions: 12, Size: 1024, Rate: 1000}, median, tail)

	perSecond := line{what: "transactions/s", of: loadResult.rate, format: "%.1f"}
	trips := line{what: "p50 in round trips", format: "%.1f", less: true}
	trips.of = func(r loadResult) float64 { return r.P50 / (roundTrip.Seconds() * 1e3) }
	plain := []line{perSecond.atLeast(1.5), median}
	backlog := int64(1_000_000) // A queue's backlog is written at the distance too, so it is no larger than necessary.
	if roundTrip >= regional {
		plain = []line{perSecond, median, trips.bound(6)}
		backlog = 300_000
	}
	add("transactions back to back", loadOptions{Kind: "remote-txn", Partitions: 1, Size: 200}, plain...)
	add("transactions with offsets", loadOptions{Kind: "remote-txn", Partitions: 1, Size: 200, Offsets: true}, perSecond, median)

	add("queue of 4 workers, 100 B, 12 partitions", loadOptions{
		Kind: "share", Members: 4, Partitions: 12, Size: 100, Records: backlog, BatchBytes: 64 << 10, Linger: 5 * time.Millisecond,
		Warm: 3*time.Second + 15*roundTrip, // Kafka assigns the partitions after it has stored their state.
	}, rate)
	return all
}

var mebibytes = line{what: "MiB/s", format: "%.1f", of: func(r loadResult) float64 { return float64(r.Bytes) / (1 << 20) / r.Seconds }}

// runDistances starts each system once, and changes the distance between the cases. A case that fails does not end the run.
func (s settings) runDistances(t *table, path string, only *regexp.Regexp) (err error) {
	chosen := slices.DeleteFunc(distanceCases(s.distances), func(c distantCase) bool { return !only.MatchString(c.key()) })
	if len(chosen) == 0 {
		return fmt.Errorf("no case matches %q", only)
	}

	between, err := openLink()
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, between.close()) }()

	systems, err := s.prepareDistant(path)
	if err != nil {
		return err
	}
	for _, sys := range systems {
		defer sys.kill()
		if _, err := sys.start(); err != nil {
			return err
		}
	}
	if len(systems) > 1 && s.warm > 0 {
		if _, err := warmUntilCompiled(systems[1], warmUpSteps(systems[1], distanceWarmUp(chosen)), s.warm); err != nil {
			return err
		}
	}

	for _, c := range chosen {
		between.setRoundTrip(c.roundTrip)
		if failure := c.run(t, systems, s); failure != nil {
			progress("%s failed: %v", c.key(), failure)
			err = errors.Join(err, failure)
		}
	}
	return errors.Join(err, t.print(s.out))
}

// distanceWarmUp returns the loads of the longest distance. They run without a delay, so that the compiler sees many requests.
func distanceWarmUp(chosen []distantCase) (loads []loadOptions) {
	for _, c := range chosen {
		if b, ok := c.experiment.(benchCase); ok && c.roundTrip == chosen[0].roundTrip {
			loads = append(loads, b.load)
		}
	}
	return loads
}

// distanceConditions names the kernel's settings that limit one connection.
func distanceConditions() string {
	setting := func(name string) string {
		text, err := os.ReadFile("/proc/sys/net/ipv4/" + name)
		if err != nil {
			return "unknown"
		}
		return strings.Join(strings.Fields(string(text)), " ")
	}
	return fmt.Sprintf("Three brokers with three replicas, at the round trip that each case names; clients are near all of them. "+
		"Kafka's socket buffers are automatic, and a write waits 5 s for the previous transaction. TCP: %s, tcp_wmem %s, tcp_rmem %s.",
		setting("tcp_congestion_control"), setting("tcp_wmem"), setting("tcp_rmem"))
}
