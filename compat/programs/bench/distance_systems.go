package main

import (
	"errors"
	"fmt"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"strings"
)

// promptGroups shortens the time until a group has its assignment, which no case measures.
var promptGroups = []string{
	"group.initial.rebalance.delay.ms=0", "group.share.min.heartbeat.interval.ms=500", "group.share.heartbeat.interval.ms=500",
}

// prepareDistant configures three brokers of each system that reach each other through the link. Loads reach them directly.
// A mirror uses the listener FAR, which is behind the link too.
func (s settings) prepareDistant(path string) ([]*system, error) {
	d, err := newDisks(s.dir, 3, false)
	if err != nil {
		return nil, err
	}

	ours, err := newDistantSluice(path, s.dir, d.dirs, s.with)
	if err != nil || !s.kafka {
		return []*system{ours}, err
	}

	progress("formatting Kafka's directories")
	their, err := newDistantKafka(s.dir, d.dirs)
	return []*system{ours, their}, err
}

func newDistantSluice(path, dir string, data []string, with string) (*system, error) {
	s, err := newSluice(path, dir, data, with)
	if err != nil {
		return nil, err
	}
	port, err := freePorts(len(data))
	if err != nil {
		return nil, err
	}

	var seeds []string
	for i, b := range s.brokers {
		peer := fmt.Sprint(farHost, ":", netip.MustParseAddrPort(b.address).Port()+1)
		seeds = append(seeds, peer)
		listener := fmt.Sprint("127.0.0.1:", port+i)
		b.far = farAddress(listener)
		b.argv = append(b.argv,
			"--override", "sluice.peer.advertised="+peer,
			"--override", "listeners=PLAINTEXT://"+b.address+",FAR://"+listener,
			"--override", "advertised.listeners=PLAINTEXT://"+b.address+",FAR://"+b.far)
	}

	s.override("sluice.seeds=" + strings.Join(seeds, ","))
	s.override("listener.security.protocol.map=PLAINTEXT:PLAINTEXT,FAR:PLAINTEXT")
	for _, setting := range promptGroups {
		s.override(setting)
	}
	return s, nil
}

// distantKafka is the server.properties of a broker. Its arguments are the id, the voters, the directory and four ports.
// Kafka's default socket buffers of 64 and 100 KiB would limit a connection to that much for each round trip.
// By default it also rejects a write after 100 ms if the previous transaction is still ending, and franz-go then pauses for 5 s.
const distantKafka = `process.roles=broker,controller
node.id=%[1]d
controller.quorum.voters=%[2]s
log.dirs=%[3]s
listeners=PLAINTEXT://127.0.0.1:%[4]d,CONTROLLER://127.0.0.1:%[5]d,PEERS://127.0.0.1:%[6]d,FAR://127.0.0.1:%[7]d
advertised.listeners=PLAINTEXT://127.0.0.1:%[4]d,CONTROLLER://broker%[1]d:%[5]d,PEERS://broker%[1]d:%[6]d,FAR://` + farHost + `:%[7]d
listener.security.protocol.map=PLAINTEXT:PLAINTEXT,CONTROLLER:PLAINTEXT,PEERS:PLAINTEXT,FAR:PLAINTEXT
controller.listener.names=CONTROLLER
inter.broker.listener.name=PEERS
socket.send.buffer.bytes=-1
socket.receive.buffer.bytes=-1
replica.socket.receive.buffer.bytes=-1
add.partitions.to.txn.retry.backoff.max.ms=5000
log.segment.delete.delay.ms=200
log.initial.task.delay.ms=1000
`

func newDistantKafka(dir string, data []string) (*system, error) {
	const listeners = 4
	base, err := freePorts(listeners * len(data))
	if err != nil {
		return nil, err
	}

	var voters []string
	for i := range data {
		voters = append(voters, fmt.Sprintf("%[1]d@broker%[1]d:%d", i+1, base+listeners*i+1))
	}

	s := &system{name: "Kafka"}
	for i, d := range data {
		port := base + listeners*i
		files := filepath.Join(dir, fmt.Sprint("kafka-", i+1))
		s.dataDirs = append(s.dataDirs, filepath.Join(d, "kafka"))
		b := &broker{
			name: fmt.Sprint("Kafka ", i+1), address: fmt.Sprint("127.0.0.1:", port), far: fmt.Sprint(farHost, ":", port+3),
			argv: []string{kafkaTool(), "serve", files + ".properties"}, output: files + ".log",
			env: []string{"KAFKA_LOG_LEVEL=INFO", "JDK_JAVA_OPTIONS=" + keepCompilerThreads + " -Djdk.net.hosts.file=" + files + ".hosts"},
		}
		b.format = []string{kafkaTool(), "storage", "format", "-t", "c2x1aWNlLWJlbmNobWFyaw", "-c", files + ".properties"}
		s.brokers = append(s.brokers, b)

		text := fmt.Sprintf(distantKafka, i+1, strings.Join(voters, ","), s.dataDirs[i], port, port+1, port+2, port+3)
		text += strings.Join(promptGroups, "\n")
		err := errors.Join(os.WriteFile(files+".properties", []byte(text), 0o644), writeHosts(files+".hosts", i, len(data)))
		if err != nil {
			return nil, err
		}
		if err := b.formatDir(); err != nil {
			return nil, err
		}
	}
	return s, nil
}

// writeHosts puts the other brokers behind the link. Kafka also connects to itself, for markers and share state, and that
// must cost no round trip.
func writeHosts(file string, self, brokers int) error {
	machine, err := os.Hostname()
	if err != nil {
		return err
	}

	hosts := slices.Repeat([]string{farHost}, brokers)
	hosts[self] = "127.0.0.1"
	text := "127.0.0.1 localhost " + machine + "\n"
	for i, host := range hosts {
		text += fmt.Sprintf("%s broker%d\n", host, i+1)
	}
	return os.WriteFile(file, []byte(text), 0o644)
}

// formatDir prepares an empty data directory, if the broker needs that.
func (b *broker) formatDir() error {
	if b.format == nil {
		return nil
	}
	_, err := command(b.format[0], b.format[1:]...)
	return err
}
