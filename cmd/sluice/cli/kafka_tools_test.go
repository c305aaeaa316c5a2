package cli

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"regexp"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/sluicelog/sluice/cmd/sluice/cli/internal/kafkatools"
	"github.com/sluicelog/sluice/kafkaproto/network"
)

const kafkaTranscripts = "testdata/kafka"

// kafkaCase is a command and Kafka's result, in the format that compat/rigs/kafka/record-tools describes.
type kafkaCase []string

func (c kafkaCase) tagged(tag string) (texts []string) {
	for _, line := range c {
		if text, ok := strings.CutPrefix(line, tag); ok {
			texts = append(texts, strings.TrimPrefix(text, " "))
		}
	}
	return texts
}

func readKafkaCases(t *testing.T, name string) (cases []kafkaCase) {
	text, err := os.ReadFile(kafkaTranscripts + "/" + name)
	if err != nil {
		t.Fatal(err)
	}

	for block := range strings.SplitSeq(strings.TrimSpace(string(text)), "\n\n") {
		if c := kafkaCase(strings.Split(block, "\n")); c.tagged("$") != nil {
			cases = append(cases, c)
		}
	}
	return cases
}

var (
	randomID      = regexp.MustCompile(`(TopicId|Cluster ?I[Dd]):(\s+)[\w-]{22}`)
	trailingSpace = regexp.MustCompile(`(?m)[ \t]+$`)
	// fixtureOnly matches the setting of the test's broker in a topic's description.
	fixtureOnly = regexp.MustCompile(`(?m)[ ,]sluice\.durability=relaxed$`)
	// kafkaOnly matches Kafka's warning about metric names, and the default that it stores for eligible leader replicas.
	kafkaOnly = regexp.MustCompile(`WARNING: Due to limitations in metric names.*\n| ?min\.insync\.replicas=1$|min\.insync\.replicas=1,`)
)

// runKafka runs a command without the time limit of fixture.run.
func (f *fixture) runKafka(stdin, command string) result {
	var out, errOut buffer
	code := f.start(f.t.Context(), strings.NewReader(stdin), &out, &errOut, words(command)...)
	return result{code, out.String(), errOut.String()}
}

func (f *fixture) checkKafkaCase(c kafkaCase, addresses *strings.Replacer) {
	command, began := c.tagged("$")[0], time.Now()
	r := f.runKafka(strings.Join(append(c.tagged("<"), ""), "\n"), addresses.Replace(command))
	waited := time.Since(began) >= 25*time.Second

	out := trailingSpace.ReplaceAllString(randomID.ReplaceAllString(r.out, "$1:${2}ID"), "")
	out = fixtureOnly.ReplaceAllString(out, "")
	if f.addr != "" {
		out = strings.ReplaceAll(out, f.addr, "BROKER")
	}
	var want strings.Builder
	for _, line := range c.tagged(">") {
		want.WriteString(kafkaOnly.ReplaceAllString(kafkaOnly.ReplaceAllString(line, "")+"\n", ""))
	}

	var faults []string
	if code := append(c.tagged("sluice exit"), c.tagged("exit")...)[0]; fmt.Sprint(r.code) != code {
		faults = append(faults, "want exit code "+code)
	}
	if c.tagged("=") == nil && out != want.String() {
		faults = append(faults, "want the output\n"+want.String())
	}
	if waited != (c.tagged("waits") != nil) {
		faults = append(faults, fmt.Sprintf("it took %v, unlike Kafka", time.Since(began)))
	}
	if r.code != 0 && r.errOut == "" {
		faults = append(faults, "want a message")
	}
	for tag, text := range map[string]string{"=": out, "!": r.errOut} {
		for _, pattern := range c.tagged(tag) {
			if !regexp.MustCompile("(?m)" + pattern).MatchString(text) {
				faults = append(faults, "want a match for "+pattern)
			}
		}
	}
	if len(faults) > 0 {
		f.t.Errorf("%s: exit code %d\n%s%s%s", command, r.code, out, r.errOut, strings.Join(faults, "\n"))
	}
}

// TestKafkaCommands replays what Kafka's own tools did on Kafka.
func TestKafkaCommands(t *testing.T) {
	isolated(t, func(t *testing.T) {
		const broker, secured, late = "127.0.0.1:29392", "127.0.0.1:29394", "127.0.0.1:29395"
		f := start(t, "listeners=PLAINTEXT://"+broker+",SASL_PLAINTEXT://"+secured, "sasl.enabled.mechanisms=SCRAM-SHA-256",
			"authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer", "super.users=User:ANONYMOUS;User:admin")
		f.addr = broker
		addresses := strings.NewReplacer("BROKER", broker, "SECURED", secured, "NOBODY", "127.0.0.1:1", "PORT", "29392", "FILES", kafkaTranscripts,
			"LATE", late)

		for _, c := range readKafkaCases(t, "broker.txt") {
			if strings.Contains(c.tagged("$")[0], "LATE") {
				forward(t, late, broker, 5*time.Second)
			}
			f.checkKafkaCase(c, addresses)
		}
	})
}

func TestKafkaCommandsWithoutBroker(t *testing.T) {
	isolated(t, func(t *testing.T) {
		for _, c := range readKafkaCases(t, "no-broker.txt") {
			offline(t).checkKafkaCase(c, strings.NewReplacer("NOBODY", "127.0.0.1:1"))
		}
	})
}

// TestKafkaCommandsNameTheChange covers the command lines that Kafka's tools accept, and these do not.
func TestKafkaCommandsNameTheChange(t *testing.T) {
	const to = " --bootstrap-server 127.0.0.1:1 "
	for command, want := range map[string]string{
		"kafka-topics --zookeeper zk:2181 --list":                                      "with --bootstrap-server HOST:9092",
		"cub kafka-ready -z zk:2181 1 20":                                              "with --bootstrap-server HOST:9092",
		"cub sr-ready registry 8081 20":                                                `"sr-ready" is not supported`,
		"kafka-topics" + to + "--create --topic a --replica-assignment 1":              `--replica-assignment is not supported; see "kafka-topics --help", or use "sluice topic"`,
		"kafka-topics" + to + "--list --partitions 3":                                  "--partitions is not supported with --list",
		"kafka-topics" + to + "--list stray":                                           `unexpected argument "stray"`,
		"kafka-cluster unregister" + to + "--id 1":                                     `"unregister" is not supported`,
		"kafka-console-producer" + to + "--topic a --property parse.time=true":         `parse.time is not supported; see "kafka-console-producer --help", or use "sluice produce"`,
		"kafka-console-producer" + to + "--topic a --producer-property a.b=1":          "the client property a.b is not supported",
		"kafka-console-consumer" + to + "--topic a --value-deserializer my.Avro":       `the class my.Avro is not supported; see "kafka-console-consumer --help", or use "sluice consume"`,
		"kafka-console-consumer" + to + "--topic a --property print.epoch=true":        "print.epoch is not supported",
		"kafka-configs" + to + "--alter --user a --add-config producer_byte_rate=1":    `use "sluice quota"`,
		"kafka-acls" + to + "--remove --allow-principal User:a --topic a":              "needs --force",
		"kafka-acls" + to + "--list --cluster other":                                   "no name other than kafka-cluster",
		"kafka-consumer-groups" + to + "--describe --group a --members":                `use "sluice group"`,
		"kafka-reassign-partitions" + to + "--list":                                    `use "sluice partition move"`,
		"kafka-configs" + to + "--alter --topic a --add-config cleanup.policy=[delete": "must end with a bracket",
	} {
		if r := offline(t).runKafka("", command); r.code != 1 || !strings.Contains(r.errOut, want) {
			t.Errorf("%s: exit code %d, %q; want 1, %q", command, r.code, r.errOut, want)
		}
	}
}

// TestKafkaCommandsAdviseRealCommands follows the advice of each tool.
func TestKafkaCommandsAdviseRealCommands(t *testing.T) {
	advice := regexp.MustCompile(`use "sluice ([^"]+)"`)
	for _, name := range kafkatools.Names() {
		r := offline(t).runKafka("", name+" --no-such-flag")
		m := advice.FindStringSubmatch(r.errOut)
		if r.code != 1 || m == nil {
			t.Fatalf("%s: exit code %d, %q", name, r.code, r.errOut)
		}

		root := (&env{ctx: t.Context()}).root()
		root.InitDefaultHelpCmd()
		cmd, rest, err := root.Find(strings.Fields(m[1]))
		if err = errors.Join(err, cmd.ParseFlags(rest)); err != nil || cmd.Flags().NArg() > 0 {
			t.Errorf("%s advises %q, which is no command: %v", name, m[1], err)
		}
	}
}

func TestKafkaReady(t *testing.T) {
	isolated(t, func(t *testing.T) {
		f := start(t)
		for command, want := range map[string]int{"-b ADDRESS 1 20": 0, "1 20 -b ADDRESS": 0, "-b ADDRESS 2 3": 1, "-b 127.0.0.1:1 1 3": 1} {
			if r := f.runKafka("", "cub kafka-ready "+strings.Replace(command, "ADDRESS", f.addr, 1)); r.code != want {
				t.Errorf("%s: exit code %d, want %d: %s", command, r.code, want, r.errOut)
			}
		}
	})
}

// TestConsoleConsumerWaitsForItsTopic is the quickstart in which the consumer starts first.
func TestConsoleConsumerWaitsForItsTopic(t *testing.T) {
	isolated(t, func(t *testing.T) {
		f := start(t, "auto.create.topics.enable=false")
		consumer := f.background(nil, "kafka-console-consumer", "--bootstrap-server", f.addr, "--topic", "events", "--max-messages", "1")
		time.Sleep(2 * time.Second)
		f.ok("", "topic", "create", "events")
		f.ok("first\r\n", "kafka-console-producer", "--bootstrap-server", f.addr, "--topic", "events")

		if code := consumer.wait(); code != 0 || consumer.out.String() != "first\n" {
			t.Errorf("exit code %d, %q, %s", code, consumer.out.String(), consumer.errOut.String())
		}
	})
}

type failingOutput struct{ err error }

func (w failingOutput) Write([]byte) (int, error) { return 0, w.err }

// TestGroupKeepsUnwrittenRecords is a consumer whose disk is full, or whose reader is gone.
func TestGroupKeepsUnwrittenRecords(t *testing.T) {
	isolated(t, func(t *testing.T) {
		f := start(t)
		f.ok("1\n2\n", "produce", "orders")
		console := "kafka-console-consumer --topic orders --group billing --from-beginning --timeout-ms 5000 --bootstrap-server " + f.addr

		for _, command := range []string{console, "consume orders -g billing -e"} {
			for _, err := range []error{syscall.ENOSPC, syscall.EPIPE} {
				f.start(t.Context(), nil, failingOutput{err}, io.Discard, words(command)...)
			}
		}
		if got := f.ok("", "consume", "orders", "-g", "billing", "-e"); got != "1\n2\n" {
			t.Errorf("the next run printed %q", got)
		}
	})
}

// TestConsoleConsumerResumesWhereItStarted is a script that creates its group first, and reads the new records later.
func TestConsoleConsumerResumesWhereItStarted(t *testing.T) {
	isolated(t, func(t *testing.T) {
		f := start(t)
		f.ok("", "topic", "create", "orders", "-p", "2")
		f.ok("old\n", "produce", "orders", "-p", "0")
		consume := func(flags, want string) {
			t.Helper()
			r := f.runKafka("", "kafka-console-consumer --topic orders --group billing --bootstrap-server "+f.addr+" "+flags)
			if r.code != 0 || r.out != want {
				t.Fatalf("%s: exit code %d, %q, want %q: %s", flags, r.code, r.out, want, r.errOut)
			}
		}

		consume("--timeout-ms 5000", "")
		f.ok("1\n2\n", "produce", "orders", "-p", "0")
		consume("--timeout-ms 5000 --max-messages 1", "1\n")
		consume("--timeout-ms 5000", "2\n")
		f.ok("3\n", "produce", "orders", "-p", "1")
		consume("--timeout-ms 5000", "3\n")
	})
}

// TestConsoleProducerSendsOnInterrupt presses Ctrl-C while a line waits for its batch.
func TestConsoleProducerSendsOnInterrupt(t *testing.T) {
	isolated(t, func(t *testing.T) {
		f := start(t)
		f.ok("", "topic", "create", "orders")
		in, keyboard := io.Pipe()
		defer keyboard.Close()

		producer := f.background(in, words("kafka-console-producer --topic orders --timeout 30000 --bootstrap-server "+f.addr)...)
		if _, err := io.WriteString(keyboard, "last words\n"); err != nil {
			t.Fatal(err)
		}
		time.Sleep(2 * time.Second)

		code := producer.stop()
		if got := f.ok("", "consume", "orders", "-e"); code != exitInterrupted || got != "last words\n" {
			t.Errorf("exit code %d, and the topic has %q: %s", code, got, producer.errOut.String())
		}
	})
}

// TestConsoleProducerAdvisesOnLongLines follows the advice for a line above the default limit.
func TestConsoleProducerAdvisesOnLongLines(t *testing.T) {
	isolated(t, func(t *testing.T) {
		f := start(t)
		const advice = " --command-property max.request.size="
		line, command := strings.Repeat("a", 1_040_000), "kafka-console-producer --topic orders --bootstrap-server "+f.addr

		if r := f.runKafka(line, command); r.code != 1 || !strings.Contains(r.errOut, advice) {
			t.Errorf("exit code %d, %s", r.code, r.errOut)
		}
		if r := f.runKafka(line, command+advice+"1048576"); r.code != 0 {
			t.Errorf("with the advice: exit code %d, %s", r.code, r.errOut)
		}
	})
}

func TestKafkaTopicsSparesInternalTopics(t *testing.T) {
	isolated(t, func(t *testing.T) {
		f := start(t)
		f.ok("1\n", "produce", "orders")
		f.ok("", "consume", "orders", "-g", "billing", "-n", "1")
		f.ok("", "kafka-topics", "--bootstrap-server", f.addr, "--delete", "--topic", ".*")

		if left := f.ok("", "kafka-topics", "--bootstrap-server", f.addr, "--list"); left != "__consumer_offsets\n" {
			t.Errorf("topics left: %q", left)
		}
	})
}

// TestKafkaCommandsOnThreeBrokers follows a script that waits for replicas during a restart.
func TestKafkaCommandsOnThreeBrokers(t *testing.T) {
	isolated(t, func(t *testing.T) {
		c := startCluster(t, 3)
		expect := func(command, pattern string) {
			t.Helper()
			r := c.runKafka("", command+" --bootstrap-server "+c.names[0][1])
			if r.code != 0 || !regexp.MustCompile(pattern).MatchString(r.out) {
				t.Errorf("%s: exit code %d, want a match for %s:\n%s%s", command, r.code, pattern, r.out, r.errOut)
			}
		}

		expect("kafka-topics --create --topic orders --replication-factor 3", `^Created topic orders`)
		c.ok("", "cluster", "wait", "--healthy")
		expect("kafka-broker-api-versions", `(?s)id: 1 .*Fetch\(1\).*id: 2 .*Fetch\(1\).*id: 3 .*Fetch\(1\)`)
		expect("kafka-metadata-quorum describe --replication", `(?s)Leader.*Follower.*Follower`)
		expect("kafka-topics --describe --under-replicated-partitions", `^$`)

		c.stopBroker(3)
		time.Sleep(5 * time.Second)
		expect("kafka-topics --describe --under-replicated-partitions", `^\tTopic: orders\tPartition: 0\tLeader: [12]\tReplicas: \d,\d,\d\tIsr: \d,\d\t`)
		expect("kafka-topics --describe --unavailable-partitions", `^$`)
	})
}

func TestKafkaACLsRemovesAnOddName(t *testing.T) {
	isolated(t, func(t *testing.T) {
		f := start(t, "authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer", "super.users=User:ANONYMOUS")
		cl := f.oddClient()
		defer cl.Close()
		odd := kadm.NewACLs().Allow("User:bob ").Topics("t").Operations(kadm.OpRead).ResourcePatternType(kadm.ACLPatternLiteral)
		if _, err := kadm.NewClient(cl).CreateACLs(t.Context(), odd); err != nil {
			t.Fatal(err)
		}

		flags := " --allow-principal 'User:bob ' --operation Read --topic t --bootstrap-server " + f.addr
		if r := f.runKafka("", "kafka-acls --add"+flags); r.code == 0 || !strings.Contains(f.ok("", "acl", "list"), "bob") {
			t.Errorf("--add: exit code %d: %s", r.code, r.errOut)
		}
		if r := f.runKafka("", "kafka-acls --remove --force"+flags); r.code != 0 || strings.Contains(f.ok("", "acl", "list"), "bob") {
			t.Errorf("--remove: exit code %d: %s", r.code, r.errOut)
		}
	})
}

// TestKafkaCommandsOutliveTheirReader is a pipe to "grep -q" that has found its line.
func TestKafkaCommandsOutliveTheirReader(t *testing.T) {
	f := start(t)
	f.ok("1\n", "produce", "orders")
	r, w, err := os.Pipe()
	if err != nil {
		t.Fatal(err)
	}
	defer w.Close()
	r.Close()

	for _, command := range []string{"kafka-topics --list", "kafka-console-consumer --topic orders --from-beginning"} {
		var errOut buffer
		if code := f.start(t.Context(), nil, w, &errOut, words(command+" --bootstrap-server "+f.addr)...); code != 0 {
			t.Errorf("%s: exit code %d, %s", command, code, errOut.String())
		}
	}
}

func TestLinkNames(t *testing.T) {
	for program, want := range map[string][]string{
		"/opt/kafka/bin/kafka-topics.sh": {"kafka-topics", "x"},
		"kafka-topics":                   {"kafka-topics", "x"},
		"/usr/bin/cub":                   {"cub", "x"},
		"/usr/bin/sluice":                {"x"},
		"kafka-sluice":                   {"x"},
		"kafka-topics/sluice":            {"x"},
	} {
		if got := withLinkName(program, []string{"x"}); !slices.Equal(got, want) {
			t.Errorf("%s: got %q, want %q", program, got, want)
		}
	}
}

// TestLinksOfTheImage keeps the list from which the development image creates its links.
func TestLinksOfTheImage(t *testing.T) {
	text, err := os.ReadFile("../packaging/kafka-commands.txt")
	if want := strings.Join(kafkatools.Names(), "\n") + "\n"; err != nil || string(text) != want {
		t.Errorf("kafka-commands.txt (%v) must be:\n%s", err, want)
	}
}

// forward is Docker's proxy for a published port: it closes each connection until the delay has passed. It returns its address.
func forward(t *testing.T, from, to string, delay time.Duration) string {
	l, err := network.Listen(testSurroundings.Network, net.ListenConfig{}, from)
	if err != nil {
		t.Fatal(err)
	}
	var running sync.WaitGroup
	t.Cleanup(func() {
		l.Close()
		running.Wait()
	})

	up := time.Now().Add(delay)
	pipe := func(dst, src net.Conn) {
		io.Copy(dst, src)
		dst.Close()
	}
	running.Go(func() {
		for {
			client, err := l.Accept()
			if err != nil {
				return
			}
			if time.Now().Before(up) {
				client.Read(make([]byte, 4096))
				client.Close()
				continue
			}
			broker, err := dialTCP(context.Background(), "tcp", to)
			if err != nil {
				client.Close()
				continue
			}
			running.Go(func() { pipe(client, broker) })
			running.Go(func() { pipe(broker, client) })
		}
	})
	return l.Addr().String()
}
