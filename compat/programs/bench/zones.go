package main

import (
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"
)

// These are the values of sluice.replication.path.
const directPath, bucketPath = "direct", "bucket"

// zoneSettings apply to every broker, in addition to the store's.
var zoneSettings = []string{
	"replica.selector.class=org.apache.kafka.common.replica.RackAwareReplicaSelector",
	"sluice.remote.owner.interval.ms=2000", // A broker that starts sends directly until it holds the lease.
	"sluice.memory.limit.bytes=536870912",
	"log.segment.delete.delay.ms=200",
}

// zonedCluster is three brokers in a zone each, and a store that is in none. A fourth zone has no broker.
// The producers are beside the store, so their bytes are not counted.
type zonedCluster struct {
	*system
	zones []*zone
	store *slowStore
	rows  []*zoneRow
}

// zoneRow is one figure of a case, by path.
type zoneRow struct {
	name, what string
	cells      map[string]string
}

// runZones measures each case on each of its paths. A case that fails does not end the run.
func (s settings) runZones(binary string, only *regexp.Regexp) (err error) {
	objects, err := os.MkdirTemp(s.tier, "sluice-bench-")
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, os.RemoveAll(objects)) }()

	c := &zonedCluster{system: &system{name: "sluice"}}
	if c.zones, err = openZones("a", "b", "c", "d"); err != nil {
		return err
	}
	if c.store, err = startSlowStore(objects); err != nil {
		return err
	}
	defer c.store.close()
	defer c.kill()
	if err := c.bootstrap(binary, s); err != nil {
		return err
	}

	for _, zc := range zoneCases {
		for _, path := range zc.paths {
			if key := zc.name + ", " + path; only.MatchString(key) {
				if failure := c.run(zc, path); failure != nil {
					progress("%s failed: %v", key, failure)
					err = errors.Join(err, fmt.Errorf("%s: %w", key, failure))
				}
			}
		}
	}
	err = errors.Join(err, c.runKeyed(only))
	if len(c.rows) == 0 {
		return errors.Join(err, fmt.Errorf("no figure was measured with -only %q", s.only))
	}

	left, sweepErr := c.awaitEmptyTransit("after the last case", sweptWithin)
	if left > 0 {
		sweepErr = fmt.Errorf("%d objects are left in transit/", left)
	}
	return errors.Join(err, sweepErr, c.print(s))
}

func (c *zonedCluster) bootstrap(binary string, s settings) error {
	secret := filepath.Join(s.dir, "peer.secret")
	if err := os.WriteFile(secret, []byte(rand.Text()), 0o600); err != nil {
		return err
	}

	var seeds []string
	for i, z := range c.zones[:3] {
		data := filepath.Join(s.dir, "zone-"+z.rack)
		b := &broker{
			name: fmt.Sprint("sluice ", i+1), address: z.host + ":" + zoneClientPort, http: z.host + ":" + zoneHTTPPort,
			argv: []string{binary, "serve"}, output: data + ".log",
		}
		seeds = append(seeds, z.host+":"+zonePeerPort)
		for _, setting := range []string{
			fmt.Sprint("node.id=", i+1), "broker.rack=" + z.rack, "log.dirs=" + data,
			"listeners=PLAINTEXT://" + b.address, "advertised.listeners=PLAINTEXT://" + b.address,
			"sluice.peer.listener=" + seeds[i], "sluice.http.listeners=" + b.http,
		} {
			b.argv = append(b.argv, "--override", setting)
		}
		c.brokers = append(c.brokers, b)
		c.dataDirs = append(c.dataDirs, data)
	}

	peers := []string{"sluice.seeds=" + strings.Join(seeds, ","), "sluice.peer.secret.file=" + secret}
	with := strings.FieldsFunc(s.with, func(r rune) bool { return r == ',' })
	for _, setting := range slices.Concat(peers, zoneSettings, c.store.settings(), with) {
		c.override(setting)
	}

	for i, b := range c.brokers {
		if err := c.zones[i].inside(b.launch); err != nil {
			return err
		}
	}
	for _, b := range c.brokers {
		if err := b.awaitLease(); err != nil {
			return err
		}
	}
	return nil
}

// awaitLease waits until the broker has started and may write to the store.
func (b *broker) awaitLease() error {
	if err := b.await(); err != nil {
		return err
	}

	for began := time.Now(); b.metric("sluice_remote_owned") != "1"; time.Sleep(200 * time.Millisecond) {
		if time.Since(began) > givenUp {
			return fmt.Errorf("%s cannot use the store, see %s", b.name, b.output)
		}
	}
	return nil
}

// zoneSample is the state of all counters at one time.
type zoneSample struct {
	at       time.Time
	cpu      float64
	acked    float64            // bytes
	between  map[string]float64 // by the counter of zoneRules
	requests map[string]float64
	series   map[string]float64 // summed over the brokers
}

func (c *zonedCluster) sample(w *streamWriter) (s zoneSample, err error) {
	s.series = make(map[string]float64)
	for _, b := range c.brokers {
		if err := b.addSeries(s.series); err != nil {
			return s, err
		}
	}
	if s.between, err = bytesBetweenZones(); err != nil {
		return s, err
	}

	s.at = time.Now()
	s.acked, _ = w.progress()
	s.requests = c.store.requests()
	s.cpu, err = cpuOf(c.pids())
	return s, err
}

// sum adds the series of a metric whose labels contain a text.
func (s zoneSample) sum(metric, label string) (total float64) {
	for series, value := range s.series {
		if strings.HasPrefix(series, metric+"{") && strings.Contains(series, label) {
			total += value
		}
	}
	return total
}

// addSeries adds the values of a scrape to sums.
func (b *broker) addSeries(sums map[string]float64) error {
	status, text, err := b.get("/metrics")
	if err != nil {
		return err
	}
	if status != http.StatusOK {
		return fmt.Errorf("%s: /metrics returned status %d", b.name, status)
	}

	for line := range strings.Lines(text) {
		at := strings.LastIndexByte(line, ' ')
		if value, err := strconv.ParseFloat(strings.TrimSpace(line[at+1:]), 64); err == nil && at > 0 {
			sums[line[:at]] += value
		}
	}
	return nil
}

func (b *broker) get(path string) (status int, text string, err error) {
	client := http.Client{Timeout: givenUp}
	resp, err := client.Get("http://" + b.http + path)
	if err != nil {
		return 0, "", err
	}
	defer resp.Body.Close()

	body, err := io.ReadAll(resp.Body)
	return resp.StatusCode, string(body), err
}

func (c *zonedCluster) add(name, path, what, cell string) {
	progress("%s, %s: %s: %s", name, path, what, cell)
	at := slices.IndexFunc(c.rows, func(r *zoneRow) bool { return r.name == name && r.what == what })
	if at < 0 {
		at = len(c.rows)
		c.rows = append(c.rows, &zoneRow{name: name, what: what, cells: make(map[string]string)})
	}
	c.rows[at].cells[path] = cell
}

func (c *zonedCluster) print(s settings) error {
	var b strings.Builder
	fmt.Fprintf(&b, "%s, commit %s, %s. One run each. Three brokers in three zones with %s; SeaweedFS behind %s to %s.\n\n",
		time.Now().UTC().Format("2006-01-02 15:04 UTC"), head(), kernel(), strings.Join(append(zoneSettings, s.with), " "),
		leastStoreDelay, mostStoreDelay)
	fmt.Fprint(&b, "| case | figure | direct | bucket |\n|---|---|---|---|\n")
	for _, r := range c.rows {
		fmt.Fprintf(&b, "| %s | %s | %s | %s |\n", r.name, r.what, r.cells[directPath], r.cells[bucketPath])
	}

	fmt.Print(b.String())
	if s.out == "" {
		return nil
	}
	return os.WriteFile(s.out, []byte(b.String()), 0o644)
}
