package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/sluicelog/sluice/compat/rigs/cluster"
)

// system is what a load goes to: one broker, or several that are a cluster.
type system struct {
	name     string
	brokers  []*broker
	login    login
	dataDirs []string // log.dirs of each broker
}

// newSluice prepares brokers of the binary at path, each with its data in one of the directories. with
// are more settings, key=value with commas.
func newSluice(path, dir string, data []string, with string) (*system, error) {
	s := &system{name: "sluice"}
	base, err := freePorts(3 * len(data))
	if err != nil {
		return nil, err
	}
	at := func(broker, n int) string { return net.JoinHostPort("127.0.0.1", strconv.Itoa(base+3*broker+n)) }
	var seeds []string
	for i := range data {
		seeds = append(seeds, at(i, 1))
	}
	for i, d := range data {
		b := &broker{name: fmt.Sprint("sluice ", i+1), address: at(i, 0), http: at(i, 2), argv: []string{path, "serve"},
			output: filepath.Join(dir, fmt.Sprintf("sluice-%d.log", i+1))}
		s.dataDirs = append(s.dataDirs, filepath.Join(d, "sluice"))
		overrides := []string{
			fmt.Sprint("node.id=", i+1), "listeners=PLAINTEXT://" + b.address, "log.dirs=" + s.dataDirs[i],
			"sluice.http.listeners=" + b.http, "log.segment.delete.delay.ms=200",
		}
		if len(data) > 1 {
			overrides = append(overrides, "sluice.peer.listener="+seeds[i], "sluice.seeds="+strings.Join(seeds, ","))
		}
		if with != "" {
			overrides = append(overrides, strings.Split(with, ",")...)
		}
		for _, o := range overrides {
			b.argv = append(b.argv, "--override", o)
		}
		s.brokers = append(s.brokers, b)
	}
	return s, nil
}

// buildSluice builds the binary as `make build` does, or takes that of SLUICE_BIN.
func buildSluice(dir string) (string, error) {
	if path := os.Getenv(cluster.BinaryVar); path != "" {
		return filepath.Abs(path)
	}
	path := filepath.Join(dir, "sluice")
	c := exec.Command("go", "build", "-trimpath", "-o", path, "./cmd/sluice")
	c.Dir, c.Env = cluster.Root(), append(os.Environ(), "CGO_ENABLED=0")
	if out, err := c.CombinedOutput(); err != nil {
		return "", fmt.Errorf("build: %w\n%s", err, out)
	}
	return path, nil
}

func kafkaTool() string {
	return cmp.Or(os.Getenv("KAFKA_TOOL"), filepath.Join(cluster.Root(), "compat/rigs/kafka/kafka"))
}

// newKafka formats directories with the tool of compat/suites/diff, starts the brokers there once, and takes
// over their command lines. The brokers also get the settings in with.
func newKafka(dir string, data []string, with ...string) (s *system, err error) {
	tool := kafkaTool()
	log, err := os.Create(filepath.Join(dir, "tool.log"))
	if err != nil {
		return nil, err
	}
	defer log.Close()
	run := func(args ...string) error {
		c := exec.Command(tool, args...)
		c.Stdout, c.Stderr = log, log
		return c.Run()
	}
	const apart = 10 // ports of the tool's brokers
	port, err := freePorts(apart * len(data))
	if err != nil {
		return nil, err
	}
	homes, start := []string{filepath.Join(data[0], "kafka")}, []string{"start"}
	if len(data) > 1 {
		all := filepath.Join(dir, "kafka")
		if homes, err = linkHomes(all, data); err != nil {
			return nil, err
		}
		start = []string{"cluster", all, strconv.Itoa(port), strconv.Itoa(len(data))}
	} else {
		start = append(start, homes[0], strconv.Itoa(port))
	}
	defer func() {
		for _, home := range homes { // not in order: the last ones would wait for a quorum
			err = errors.Join(err, run("stop", home, "-9"))
		}
	}()
	start = append(start, "log.segment.delete.delay.ms=200", "log.initial.task.delay.ms=1000")
	if err := run(append(start, with...)...); err != nil {
		return nil, fmt.Errorf("start Kafka: %w, see %s", err, log.Name())
	}
	s = &system{name: "Kafka"}
	for i, home := range homes {
		argv, err := commandLine(filepath.Join(home, "pid"))
		if err != nil {
			return nil, err
		}
		s.dataDirs = append(s.dataDirs, filepath.Join(home, "data"))
		s.brokers = append(s.brokers, &broker{
			name: fmt.Sprint("Kafka ", i+1), address: net.JoinHostPort("127.0.0.1", strconv.Itoa(port+apart*i)),
			argv: argv, output: filepath.Join(dir, fmt.Sprintf("kafka-%d.log", i+1)),
			env: []string{"KAFKA_LOG_LEVEL=INFO", "JDK_JAVA_OPTIONS=" + keepCompilerThreads},
		})
	}
	return s, nil
}

// linkHomes puts the directories of a cluster, which the tool wants side by side, on their disks.
func linkHomes(all string, data []string) (homes []string, err error) {
	if err := os.MkdirAll(all, 0o755); err != nil {
		return nil, err
	}
	for i, d := range data {
		real, home := filepath.Join(d, "kafka"), filepath.Join(all, strconv.Itoa(i+1))
		if err := errors.Join(os.MkdirAll(real, 0o755), os.Symlink(real, home)); err != nil {
			return nil, err
		}
		homes = append(homes, home)
	}
	return homes, nil
}

// commandLine is that of the process whose number a file holds.
func commandLine(file string) ([]string, error) {
	pid, err := os.ReadFile(file)
	if err != nil {
		return nil, err
	}
	line, err := os.ReadFile("/proc/" + strings.TrimSpace(string(pid)) + "/cmdline")
	return strings.Split(strings.TrimSuffix(string(line), "\x00"), "\x00"), err
}

// nextPort is where the search for free ports goes on. It begins below those that the system gives to
// outgoing connections. A port is unused until its broker starts, so simultaneous runs begin at different places.
var nextPort = 27000 + os.Getpid()%47*100

// freePorts is the first of n ports in a row that nothing listens on and no earlier call has given.
func freePorts(n int) (int, error) {
	for free := 0; nextPort < 32000; {
		l, err := net.Listen("tcp", net.JoinHostPort("127.0.0.1", strconv.Itoa(nextPort)))
		nextPort++
		if err != nil {
			free = 0
			continue
		}
		if free++; free == n {
			return nextPort - n, l.Close()
		}
		_ = l.Close()
	}
	return 0, fmt.Errorf("no %d free ports side by side", n)
}

// addresses are where clients connect, with commas.
func (s *system) addresses() string {
	var all []string
	for _, b := range s.brokers {
		all = append(all, b.address)
	}
	return strings.Join(all, ",")
}

// pids are the brokers' processes, with commas.
func (s *system) pids() string {
	var all []string
	for _, b := range s.brokers {
		all = append(all, strconv.Itoa(b.pid()))
	}
	return strings.Join(all, ",")
}

// start executes all brokers and returns the time until the last of them answered a request.
func (s *system) start() (time.Duration, error) {
	began := time.Now()
	for _, b := range s.brokers {
		if err := b.launch(); err != nil {
			return 0, err
		}
	}
	for _, b := range s.brokers {
		if err := b.await(); err != nil {
			return 0, err
		}
	}
	return time.Since(began), nil
}

// stop ends all brokers in order.
func (s *system) stop() {
	for _, b := range s.brokers {
		b.signal(syscall.SIGTERM)
	}
	for _, b := range s.brokers {
		b.reap()
	}
}

// recreate replaces a Sluice cluster with an empty one.
func (s *system) recreate() error {
	s.stop()
	for _, dir := range s.dataDirs {
		if err := os.RemoveAll(dir); err != nil {
			return err
		}
	}
	_, err := s.start()
	return err
}

// withTopic makes a topic for the time of f. Its files are gone when it returns, so that every run begins
// with the same room in the page cache.
func (s *system) withTopic(partitions int, config map[string]string, f func(topic string) error) error {
	topic, err := s.createTopic(partitions, config)
	if err != nil {
		return err
	}
	runErr := s.awaitPartitions(topic, partitions)
	if runErr == nil {
		runErr = f(topic)
	}
	if err = s.deleteTopic(topic); err == nil {
		err = s.awaitFreedSpace(topic)
	}
	return cmp.Or(runErr, err)
}

// awaitFreedSpace waits until the disk has finished with a deleted topic, and those whose names continue it after a dash.
func (s *system) awaitFreedSpace(topic string) error {
	err := s.awaitRemoval(topic)
	syscall.Sync() // Otherwise the next run waits for the file system to free the blocks.
	awaitDiscards(s.dataDirs[0])
	return err
}

// awaitPartitions waits until every partition of a topic is served.
func (s *system) awaitPartitions(topic string, partitions int) error {
	return s.poll("the partitions of "+topic, func(ctx context.Context, admin *kadm.Client) (bool, error) {
		ends, err := admin.ListEndOffsets(ctx, topic)
		return len(ends[topic]) == partitions, cmp.Or(err, ends.Error())
	})
}

// partitionDirs lists the directories of a topic, including those that are renamed for deletion.
func (s *system) partitionDirs(topic string) (dirs []string, err error) {
	for _, data := range s.dataDirs {
		entries, err := os.ReadDir(data)
		if err != nil {
			return nil, err
		}
		for _, e := range entries {
			if strings.HasPrefix(e.Name(), topic+"-") {
				dirs = append(dirs, filepath.Join(data, e.Name()))
			}
		}
	}
	return dirs, nil
}

// awaitRemoval waits until the brokers have removed the files of a deleted topic.
func (s *system) awaitRemoval(topic string) error {
	for began := time.Now(); ; time.Sleep(100 * time.Millisecond) {
		dirs, err := s.partitionDirs(topic)
		if err != nil || len(dirs) == 0 {
			return err
		}
		if time.Since(began) > givenUp {
			return fmt.Errorf("%s has not removed %s within %s", s.name, dirs[0], givenUp)
		}
	}
}

// createTopic makes a topic with a replica on each broker.
func (s *system) createTopic(partitions int, config map[string]string) (topic string, err error) {
	topic = fmt.Sprintf("bench-%d", time.Now().UnixNano())
	values := map[string]*string{}
	for k, v := range config {
		values[k] = &v
	}
	err = s.administer(func(ctx context.Context, admin *kadm.Client) error {
		_, err := admin.CreateTopic(ctx, int32(partitions), int16(len(s.brokers)), values, topic)
		return err
	})
	return topic, err
}

func (s *system) deleteTopic(topic string) error {
	return s.administer(func(ctx context.Context, admin *kadm.Client) error {
		_, err := admin.DeleteTopics(ctx, topic)
		return err
	})
}

func (s *system) administer(f func(context.Context, *kadm.Client) error) error {
	cl, err := kgo.NewClient(kgo.SeedBrokers(strings.Split(s.addresses(), ",")...), kgo.RequestTimeoutOverhead(givenUp))
	if err != nil {
		return err
	}
	defer cl.Close()
	ctx, cancel := context.WithTimeout(context.Background(), givenUp)
	defer cancel()
	admin := kadm.NewClient(cl)
	admin.SetTimeoutMillis(int32(givenUp.Milliseconds()))
	if err := f(ctx, admin); err != nil {
		return fmt.Errorf("%s: %w", s.name, err)
	}
	return nil
}
