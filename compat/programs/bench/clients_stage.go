package main

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"syscall"
	"time"

	"github.com/sluicelog/sluice/compat/rigs/volume"
)

const (
	// noJoinDelay only shortens the runs. Both systems would wait 3 s for further members of a new group.
	noJoinDelay = "group.initial.rebalance.delay.ms=0"
	// javaBatchBytes is the Java producer's batch.size.
	javaBatchBytes = 16 << 10
	// growthRecords bring Sluice's write-ahead log to its size.
	growthRecords = 150_000
	// warmUpRate replaces the rate of a light load in the warm-up, which would otherwise reach the JVM's thresholds too slowly.
	warmUpRate = 4000
	// compilerNice gives a compiler thread nine times the weight of another.
	compilerNice = -10
	// volumeSlack is the memory of a volume beyond what its bandwidth can fill in a run.
	volumeSlack = 700e6
)

// clientStage is both systems on one kind of disk.
type clientStage struct {
	settings
	programs clientPrograms
	home     string

	volumes  volumes
	systems  []*system          // Sluice, and Kafka unless -kafka is false
	backlogs map[*system]string // the topics that groups read at full speed
}

func (s *clientStage) run(t *table, binary string, rows []clientRow) (err error) {
	defer func() { err = errors.Join(err, s.close()) }()
	if err := s.open(binary, rows[0].onVolumes); err != nil {
		return err
	}
	if err := s.volumes.unlimited(func() error { return s.warmUp(rows) }); err != nil {
		return err
	}

	for _, r := range rows {
		if rowErr := s.measureRow(t, r); rowErr != nil {
			progress("%s FAILED: %v", r.key(), rowErr)
			err = errors.Join(err, fmt.Errorf("%s: %w", r.key(), rowErr))
		}
	}
	return err
}

// open starts the systems.
func (s *clientStage) open(binary string, onVolumes bool) error {
	data, err := s.makeDisks(onVolumes)
	if err != nil {
		return err
	}

	with := noJoinDelay
	if s.with != "" {
		with += "," + s.with
	}
	ours, err := newSluice(binary, s.home, data, with)
	if err != nil {
		return err
	}
	s.systems = []*system{ours}
	s.backlogs = make(map[*system]string)

	if s.kafka {
		progress("formatting Kafka's directories")
		theirs, err := newKafka(s.home, data, noJoinDelay)
		if err != nil {
			return err
		}
		s.systems = append(s.systems, theirs)
	}

	for _, sys := range s.systems {
		if _, err := sys.start(); err != nil {
			return err
		}
	}
	return nil
}

// makeDisks returns a directory for each broker.
func (s *clientStage) makeDisks(onVolumes bool) (dirs []string, err error) {
	var devices []volume.Options
	for i := range clientBrokers {
		o := s.volume.device
		o.Dir = filepath.Join(s.home, fmt.Sprint("disk-", i+1))
		o.Resident = int64(o.MiBps*(1<<20)*(clientLeadIn+s.spell).Seconds() + volumeSlack)
		if err := os.MkdirAll(o.Dir, 0o755); err != nil {
			return nil, err
		}

		dirs = append(dirs, o.Dir)
		devices = append(devices, o)
	}

	if onVolumes {
		s.volumes, err = newVolumes(devices)
	}
	return dirs, err
}

// close removes the data and keeps the brokers' logs.
func (s *clientStage) close() (err error) {
	for _, sys := range s.systems {
		sys.kill()
		for _, dir := range sys.dataDirs {
			err = errors.Join(err, os.RemoveAll(dir))
		}
	}
	return errors.Join(err, s.volumes.close())
}

// fillTopic writes keyed records in batches of the Java producer's size.
func fillTopic(sys *system, topic string, records int64) error {
	o := loadOptions{
		Kind: "fill", Partitions: clientPartitions, Size: clientRecordBytes, Records: records,
		ByKey: true, BatchBytes: javaBatchBytes, Linger: 5 * time.Millisecond,
	}
	_, err := generate(o.against(sys, topic))
	return err
}

// backlog returns the topic for the groups at full speed, which it fills at the first call. All of it is on the disk.
func (s *clientStage) backlog(sys *system) (string, error) {
	if topic, filled := s.backlogs[sys]; filled {
		return topic, nil
	}

	topic, err := sys.createTopic(clientPartitions, nil)
	if err != nil {
		return "", err
	}
	if err := sys.awaitPartitions(topic, clientPartitions); err != nil {
		return "", err
	}
	if err := fillTopic(sys, topic, backlogRecords); err != nil {
		return "", err
	}

	awaitBufferedAppends()
	syscall.Sync()
	s.backlogs[sys] = topic
	return topic, nil
}

// dropBacklogs deletes those topics. A group thus never reads one that is old enough to have left the page cache.
func (s *clientStage) dropBacklogs() error {
	for sys, topic := range s.backlogs {
		delete(s.backlogs, sys)
		if err := sys.deleteTopic(topic); err != nil {
			return err
		}
		if err := sys.awaitFreedSpace(topic); err != nil {
			return err
		}
	}
	return nil
}

// warmUp runs the rows on Kafka until its compilers are idle, and grows Sluice's write-ahead log.
func (s *clientStage) warmUp(rows []clientRow) error {
	if s.kafka {
		if err := s.compileKafka(s.systems[1], rows); err != nil {
			return err
		}
	}
	if !slices.ContainsFunc(rows, func(r clientRow) bool { return r.produces }) {
		return nil
	}

	ours := s.systems[0]
	err := ours.withTopic(clientPartitions, nil, func(topic string) error { return fillTopic(ours, topic, growthRecords) })
	return errors.Join(err, s.volumes.trim())
}

// compileKafka lets the compilers go first during the warm-up. Among hundreds of busy threads they would need much longer.
func (s *clientStage) compileKafka(kafka *system, rows []clientRow) error {
	if err := kafka.niceCompilers(compilerNice); err != nil {
		progress("failed to favour Kafka's compilers, so they need a longer -warm: %v", err)
	}

	_, err := warmUntilCompiled(kafka, s.warmUpSteps(kafka, rows), s.warm)
	return errors.Join(err, kafka.niceCompilers(0), s.dropBacklogs())
}

// warmUpSteps takes the rows client by client, so that even a short warm-up has each kind of load.
func (s *clientStage) warmUpSteps(kafka *system, rows []clientRow) (steps []warmUpStep) {
	for _, client := range defaultClients {
		for _, r := range rows {
			withGroup := r
			withGroup.consumes = true
			coveredByGroup := r != withGroup && slices.Contains(rows, withGroup)
			if r.client != client || coveredByGroup {
				continue
			}
			if r.rate > 0 && client != "kafka-go" { // Its group commits each record, and would fall behind.
				r.rate = warmUpRate
			}

			steps = append(steps, func(limit time.Duration) error {
				_, err := s.runOnce(kafka, r, min(limit, warmUpSpell, s.spell), func() {})
				return err
			})
		}
	}
	return steps
}

// measureRow alternates the systems, and which of them begins a pair.
func (s *clientStage) measureRow(t *table, r clientRow) error {
	if !r.readsBacklog() {
		if err := s.dropBacklogs(); err != nil {
			return err
		}
	}

	results := make([][]clientResult, len(s.systems))
	for pair := range s.pairs {
		for turn := range s.systems {
			i := (pair + turn) % len(s.systems)
			result, err := s.runReported(s.systems[i], r, i == 0 && pair == 0)
			if err != nil {
				return err
			}
			results[i] = append(results[i], result)
		}
	}

	for _, l := range r.lines() {
		figures := make([][]float64, len(results))
		for i, runs := range results {
			for _, run := range runs {
				figures[i] = append(figures[i], l.ofRun(run))
			}
		}
		t.add(r.key(), strict.name, unsynced.name, l.line, figures)
	}
	return nil
}

// runReported measures one run and prints it.
func (s *clientStage) runReported(sys *system, r clientRow, profiled bool) (clientResult, error) {
	var profiles sync.WaitGroup
	defer profiles.Wait()

	result, err := s.runOnce(sys, r, s.spell, func() {
		if profiled && s.profiles != "" {
			profiles.Go(func() { sys.profile(filepath.Join(s.profiles, fileName(r.key())), 0, s.spell) })
		}
	})
	if err != nil {
		return result, fmt.Errorf("on %s: %w", sys.name, err)
	}

	progress("%s, %s: %s", r.key(), sys.name, r.describe(result))
	return result, nil
}

// runOnce gives each run that writes a new topic with no setting.
func (s *clientStage) runOnce(sys *system, r clientRow, spell time.Duration, begun func()) (result clientResult, err error) {
	measure := func(topic string) (err error) {
		disks := sustainedDisks{volumes: s.volumes, unsynced: sys != s.systems[0]}
		run := clientRun{clientRow: r, programs: s.programs, sys: sys, topic: topic, spell: spell, disks: disks, begun: begun}
		result, err = run.measure()
		return err
	}

	if !r.readsBacklog() {
		err = sys.withTopic(clientPartitions, nil, measure)
		return result, errors.Join(err, s.volumes.trim())
	}

	topic, err := s.backlog(sys)
	if err == nil {
		err = measure(topic)
	}
	return result, err
}
