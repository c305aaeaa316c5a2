package drill

import (
	"bufio"
	"fmt"
	"io"
	"os"
	"os/exec"
	"strings"
	"sync"
	"syscall"
	"time"

	"github.com/sluicelog/sluice/compat/rigs/cluster"
)

// interval is the time between two records of an application.
const interval = time.Second / 3

// partitionCount is also in the programs.
const partitionCount = 3

// app is the name of an application and of its topic.
type app string

var apps = []app{
	"java", "java.rack", "java.848", "java.share", "java.txn", "java.view", "java.single", "java.tuned",
	"librdkafka", "librdkafka.rack", "librdkafka.848", "librdkafka.single", "librdkafka.tuned",
	"aiokafka", "aiokafka.all", "aiokafka.tuned",
	"kafkajs", "kafkajs.rack", "kafkajs.single", "kafkajs.batch", "kafkajs.tuned",
	"franz-go", "franz-go.rack", "franz-go.share", "franz-go.single", "franz-go.tuned",
	"sarama", "sarama.all", "sarama.rack", "sarama.tuned",
	"kafka-go", "kafka-go.all", "kafka-go.tuned",
	"kcat.single",
	"sluice",
}

var languages = map[string]string{
	"java": "java", "librdkafka": "python", "aiokafka": "python", "kafkajs": "node",
	"franz-go": "go", "sarama": "go", "kafka-go": "go", "kcat": "kcat", "sluice": "shell",
}

func (a app) has(option string) bool { return strings.Contains(string(a), "."+option) }

// mayLose reports whether the application's default is weaker than acks=all: 0 in kafka-go, and 1 in the other two.
func (a app) mayLose() bool { return a == "kafka-go" || a == "sarama" || a == "aiokafka" }

func (a app) language() string {
	client, _, _ := strings.Cut(string(a), ".")
	return languages[client]
}

// startApps runs applications until the test ends. It returns once they all write and read.
func (r *rig) startApps(selected []app) *ledger {
	arguments := make(map[string][]string)
	for _, a := range selected {
		arguments[a.language()] = append(arguments[a.language()], r.prepare(a))
	}
	r.awaitTopics(selected)

	l := newLedger(selected)
	var inputs []io.Writer
	for language, list := range arguments {
		inputs = append(inputs, r.startProgram(l, language, list))
	}

	send := func() {
		n := l.add(time.Now())
		for _, input := range inputs {
			_, _ = fmt.Fprintln(input, n) // The ledger shows a program that has exited as stuck.
		}
	}
	r.warmUp(l, send)

	var ticking sync.WaitGroup
	r.t.Cleanup(ticking.Wait)
	ticking.Go(func() {
		for r.t.Context().Err() == nil {
			send()
			time.Sleep(interval)
		}
	})
	return l
}

// warmUp repeats a record for each partition, because a share group skips those from before it joined. The full rate would
// leave a backlog for a client that starts slowly.
func (r *rig) warmUp(l *ledger, send func()) {
	r.eventually(func() error {
		from := time.Now()
		for range partitionCount {
			send()
		}

		to := time.Now()
		if err := until(to.Add(15*time.Second), func() error { return l.delivered(from, to) }); err != nil {
			return err
		}
		return r.preferredLeaders()
	})
}

// startProgram returns the standard input of a language's program.
func (r *rig) startProgram(l *ledger, language string, arguments []string) io.Writer {
	log := cluster.NewLog(r.t)
	program := exec.Command("apps/start", append([]string{language, r.bootstrap()}, arguments...)...)
	program.Env = append(os.Environ(), cluster.BinaryVar+"="+cluster.Binary(r.t))
	program.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	program.Stderr = log
	input, err := program.StdinPipe()
	must(r.t, err)
	output, err := program.StdoutPipe()
	must(r.t, err)
	must(r.t, program.Start())

	var reading sync.WaitGroup
	reading.Go(func() {
		for lines := bufio.NewScanner(output); lines.Scan(); {
			if !l.note(lines.Text(), time.Now()) {
				_, _ = fmt.Fprintln(log, lines.Text()) // Some clients log to standard output.
			}
		}
	})

	r.t.Cleanup(func() {
		_ = syscall.Kill(-program.Process.Pid, syscall.SIGKILL) // It may have exited.
		reading.Wait()
		_ = program.Wait()
	})
	return input
}
