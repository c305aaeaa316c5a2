package main

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"syscall"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
)

const (
	// faultLasts is longer than the lease of zoneSettings, and than any deadline of a request to the store.
	faultLasts = 8 * time.Second
	// savingWithin covers two periods of direct sending after failures: 30 s and 60 s.
	savingWithin = 100 * time.Second
	// deletedWithin is how long the senders get to delete their objects after the last write.
	deletedWithin = 2 * time.Second
	// sweptWithin covers two of the controller's listings, which find the objects that a fault or a restart has left.
	sweptWithin = 150 * time.Second

	// partitionOverhead allows for a partition's acknowledgements and heartbeats, in bytes per second.
	partitionOverhead = 2000

	crossRackMetric = "sluice_cross_rack_bytes_total"
	pathBytesMetric = "sluice_replication_path_bytes_total"
	fallbacksMetric = "sluice_replication_bucket_fallbacks_total"
)

// These streams carry 10 MB/s each.
var (
	lingering = stream{partitions: 12, size: 1000, perSecond: 10_000, clients: 1, options: []kgo.Opt{kgo.ProducerLinger(100 * time.Millisecond)}}
	untuned   = stream{partitions: 12, size: 1000, perSecond: 10_000, clients: 1}
	// singleAppends has one record in each request. Its connections have up to 64 requests in flight each.
	singleAppends = stream{partitions: 1, size: 5000, perSecond: 2000, clients: 40, options: []kgo.Opt{
		kgo.ProducerLinger(0), kgo.ProducerBatchMaxBytes(6000), kgo.DisableIdempotentWrite(), kgo.MaxProduceRequestsInflightPerBroker(64),
	}}
)

// wide carries 1.8 MB/s, about two records a second in each partition.
var wide = stream{partitions: 1000, size: 1000, perSecond: 1800, clients: 1, keyed: true, options: lingering.options}

// nearlyIdle shows how much of the brokers' CPU the bystander and the checks take.
var nearlyIdle = stream{partitions: 12, size: 1000, perSecond: 1, clients: 1}

// bystander is written beside every case, to a topic that replicates directly.
var bystander = stream{partitions: 3, size: 200, perSecond: 100, clients: 1, options: []kgo.Opt{
	kgo.ProducerLinger(0), kgo.RecordPartitioner(kgo.RoundRobinPartitioner()),
}}

// zoneCase is what happens while a stream is written.
type zoneCase struct {
	name   string
	paths  []string
	stream stream
	during func(*zoneRun) error
}

var (
	bothPaths = []string{directPath, bucketPath}
	zoneCases = []zoneCase{
		{"only the other topic", []string{directPath}, nearlyIdle, func(r *zoneRun) error { return r.steady(5 * time.Second) }},
		{"steady, linger 100 ms", bothPaths, lingering, func(r *zoneRun) error { return r.steady(12 * time.Second) }},
		{"steady, linger 10 ms", bothPaths, untuned, func(r *zoneRun) error { return r.steady(6 * time.Second) }},
		{"steady, 1,000 partitions", bothPaths, wide, func(r *zoneRun) error { return r.steady(12 * time.Second) }},
		{"one partition, 2,000 appends/s, consumer beside a follower", bothPaths, singleAppends, (*zoneRun).consumeBesideFollower},
		{"consumer beside a follower", []string{bucketPath}, lingering, (*zoneRun).consumeBesideFollower},
		{"consumer in a zone without a broker", []string{directPath}, lingering, func(r *zoneRun) error { return r.consumeIn(r.zones[3]) }},
		{"rolling restart", bothPaths, lingering, (*zoneRun).roll},
		faultOfStore(storeHangs), faultOfStore(storeRefuses), faultOfStore(storeThrottles), faultOfStore(storeLoses),
	}
)

func faultOfStore(fault storeFault) zoneCase {
	return zoneCase{"the store " + string(fault), []string{bucketPath}, lingering, func(r *zoneRun) error { return r.endure(fault) }}
}

// zoneRun is one case on one path.
type zoneRun struct {
	*zonedCluster
	name, path, topic string
	writer            *streamWriter
	overhead          float64 // bytes per second that the partitions may send besides records
}

func (r *zoneRun) report(what, format string, values ...any) {
	r.add(r.name, r.path, what, fmt.Sprintf(format, values...))
}

func (c *zonedCluster) run(zc zoneCase, path string) error {
	config := map[string]string{"sluice.replication.path": path}
	return c.withTopic(bystander.partitions, nil, func(other string) error {
		return c.withTopic(zc.stream.partitions, config, func(topic string) error {
			r := &zoneRun{zonedCluster: c, name: zc.name, path: path, topic: topic, overhead: partitionOverhead * float64(zc.stream.partitions)}
			return r.measure(zc, other)
		})
	})
}

func (r *zoneRun) measure(zc zoneCase, otherTopic string) error {
	other, err := r.startWriter(otherTopic, bystander)
	if err != nil {
		return err
	}
	defer other.stop()

	uploaded := r.store.requests()[readableUploads]
	if r.writer, err = r.startWriter(r.topic, zc.stream); err != nil {
		return err
	}
	defer r.writer.stop()

	time.Sleep(time.Second)
	if err := r.awaitSaving(); err != nil {
		return err
	}

	from := time.Now()
	err = zc.during(r)
	to := time.Now()
	r.writer.stop()
	other.stop()

	r.reportLatency("acknowledgement", r.writer.latencies(from, to))
	r.reportLatency("another topic", other.latencies(from, to))
	if r.path == bucketPath {
		r.report("uploads with a readable value", "%.0f", r.store.requests()[readableUploads]-uploaded)
		_, listErr := r.awaitEmptyTransit(r.name, deletedWithin)
		err = errors.Join(err, listErr)
	}
	return errors.Join(err, r.verify(other))
}

func (r *zoneRun) reportLatency(of string, sorted []float64) {
	r.report(of+": p50, p99, longest, ms", "%.1f, %.1f, %.0f", quantile(sorted, 0.5), quantile(sorted, 0.99), quantile(sorted, 1))
}

// verify fails the case if a record was rejected or lost.
func (r *zoneRun) verify(other *streamWriter) error {
	missing, err := r.missing(r.topic, r.writer)
	if err != nil {
		return err
	}

	_, failed := r.writer.progress()
	_, failedBeside := other.progress()
	failed += failedBeside
	r.report("records failed, acknowledged but missing", "%d, %d", failed, missing)
	if failed > 0 || missing > 0 {
		return fmt.Errorf("%d records failed, and %d acknowledged records are missing", failed, missing)
	}
	return nil
}

// awaitSaving waits for a second in which the brokers send each other a twentieth of what direct replication would,
// besides the overhead. On the direct path it only waits for a second.
func (r *zoneRun) awaitSaving() error {
	for began := time.Now(); time.Since(began) < savingWithin; {
		before, err := bytesBetweenZones()
		if err != nil {
			return err
		}
		ackedBefore, _ := r.writer.progress()

		time.Sleep(time.Second)
		after, err := bytesBetweenZones()
		if err != nil {
			return err
		}
		acked, _ := r.writer.progress()

		direct := 2 * (acked - ackedBefore)
		if r.path == directPath || after["brokers"]-before["brokers"] < direct/20+r.overhead {
			return nil
		}
	}
	return fmt.Errorf("the brokers still replicate directly after %s", savingWithin)
}

// awaitEmptyTransit reports and returns the number of objects that are left, including those of earlier cases.
func (c *zonedCluster) awaitEmptyTransit(name string, within time.Duration) (int, error) {
	for began := time.Now(); ; time.Sleep(200 * time.Millisecond) {
		objects, err := c.store.inTransit()
		if err != nil {
			return 0, err
		}
		if objects == 0 || time.Since(began) > within {
			c.add(name, bucketPath, "objects in transit/", fmt.Sprintf("%d after %.1f s", objects, time.Since(began).Seconds()))
			return objects, nil
		}
	}
}

// watch asks a broker twice a second whether it is safe to restart, and samples the brokers' memory.
func (r *zoneRun) watch(d time.Duration) error {
	var checks, unsafe int
	var peak float64
	for began := time.Now(); time.Since(began) < d; checks++ {
		time.Sleep(500 * time.Millisecond)
		status, text, err := r.brokers[checks%len(r.brokers)].get("/api/v1/safe-to-restart")
		if err != nil {
			return err
		}
		if status != http.StatusOK {
			unsafe++
			progress("not safe to restart: %.300s", text)
		}

		for _, b := range r.brokers {
			mb, err := residentMB(b.pid())
			if err != nil {
				return err
			}
			peak = max(peak, mb)
		}
	}

	r.report("not safe to restart", "%d of %d checks", unsafe, checks)
	r.report("largest resident MB", "%.0f", peak)
	return nil
}

func (r *zoneRun) steady(d time.Duration) error {
	before, err := r.sample(r.writer)
	if err != nil {
		return err
	}
	if err := r.watch(d); err != nil {
		return err
	}
	after, err := r.sample(r.writer)
	if err != nil {
		return err
	}

	seconds := after.at.Sub(before.at).Seconds()
	counted := func(name string) float64 { return (after.between[name] - before.between[name]) / seconds / 1e6 }
	metric := func(label string) float64 {
		return (after.sum(crossRackMetric, label) - before.sum(crossRackMetric, label)) / seconds / 1e6
	}
	requests := func(method string) float64 { return (after.requests[method] - before.requests[method]) / seconds }

	r.report("acknowledged MB/s", "%.2f", (after.acked-before.acked)/seconds/1e6)
	r.report("between brokers, MB/s: nftables, metric", "%.3f, %.3f", counted("brokers"), metric(`traffic="replication"`))
	r.report("across to consumers, MB/s: nftables, metric", "%.3f, %.3f", counted("consumers"), metric(`traffic="consumer"`))
	r.report("brokers' CPU, % of a core", "%.1f", 100*(after.cpu-before.cpu)/seconds)
	r.report("PUT, GET, DELETE per second", "%.1f, %.1f, %.1f", requests(http.MethodPut), requests(http.MethodGet), requests(http.MethodDelete))
	if r.path == bucketPath {
		mean := func(method string) float64 { return requests(millisOf+method) / requests(method) }
		r.report("mean PUT, GET, ms", "%.0f, %.0f", mean(http.MethodPut), mean(http.MethodGet))
		r.report("fallbacks", "%.0f", after.sum(fallbacksMetric, "")-before.sum(fallbacksMetric, ""))
	}
	r.reportHealth()
	return nil
}

func (r *zoneRun) reportHealth() {
	verdict := "healthy"
	if err := r.sluice("cluster", "health"); err != nil {
		progress("%v", err)
		verdict = "degraded"
	}
	r.report("cluster health", "%s", verdict)
}

// consumeBesideFollower consumes in the zone of a broker that does not lead partition 0.
func (r *zoneRun) consumeBesideFollower() error {
	var leader int
	err := r.administer(func(ctx context.Context, admin *kadm.Client) error {
		listed, err := admin.ListTopics(ctx, r.topic)
		leader = int(listed[r.topic].Partitions[0].Leader)
		return err
	})
	if err != nil {
		return err
	}

	// Broker n is in zone n-1, so this is the next broker's zone.
	return r.consumeIn(r.zones[max(leader, 0)%len(r.brokers)])
}

func (r *zoneRun) consumeIn(z *zone) error {
	stop, err := r.follow(r.topic, z)
	if err != nil {
		return err
	}
	defer stop()

	time.Sleep(time.Second) // The consumer finds its replicas.
	return r.steady(5 * time.Second)
}

// roll restarts the brokers as the manual's script does.
func (r *zoneRun) roll() error {
	began := time.Now()
	for i, b := range r.brokers {
		if err := r.sluice("cluster", "wait", "--healthy"); err != nil {
			return err
		}

		b.signal(syscall.SIGTERM)
		b.reap()
		if err := r.zones[i].inside(b.launch); err != nil {
			return err
		}
		if err := b.await(); err != nil {
			return err
		}
	}

	if err := r.sluice("cluster", "wait", "--healthy"); err != nil {
		return err
	}
	r.report("all three, s", "%.1f", time.Since(began).Seconds())
	return r.reportResumption()
}

func (r *zoneRun) endure(fault storeFault) error {
	time.Sleep(3 * time.Second) // The brokers forget the previous case's failures after five seconds without one.
	if err := r.store.failDuring(fault, func() error { return r.watch(faultLasts) }); err != nil {
		return err
	}
	return r.reportResumption()
}

func (r *zoneRun) reportResumption() error {
	if r.path == directPath {
		return nil
	}

	began := time.Now()
	if err := r.awaitSaving(); err != nil {
		return err
	}
	r.report("the saving resumes after, s", "%.0f", time.Since(began).Seconds())
	return nil
}
