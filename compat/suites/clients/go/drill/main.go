// Command drill runs the applications of package compat/suites/drill, and the benchmark's loads, on franz-go, sarama and kafka-go.
package main

import (
	"bufio"
	"crypto/tls"
	"fmt"
	"log/slog"
	"os"
	"strconv"
	"strings"
)

const (
	partitions = 3
	rack       = "c"
)

// app is an application. Its name is also its topic.
type app struct {
	brokers     []string
	name, group string
}

// sender writes a record and waits for its acknowledgement.
type sender func(partition int32, value []byte) error

var clients = map[string]func(app) sender{"franz-go": startFranz, "sarama": startSarama, "kafka-go": startKafkaGo}

func (a app) has(option string) bool { return strings.Contains(a.name, "."+option) }

// acksAll reports whether the application replaces its library's default for acks, as each with an option does.
func (a app) acksAll() bool { return strings.Contains(a.name, ".") }

func (a app) read(value []byte) { fmt.Printf("%s read %s\n", a.name, value) }

func report(name string, n int, err error) {
	if err != nil {
		fmt.Println(name, "failed", n, err)
	} else {
		fmt.Println(name, "sent", n)
	}
}

// tlsConfig returns nil unless DRILL_TLS is set. SSL_CERT_FILE names the CA.
func tlsConfig() *tls.Config {
	if os.Getenv("DRILL_TLS") == "" {
		return nil
	}
	return &tls.Config{}
}

func check(err error) {
	if err != nil {
		slog.Error("the application has failed", "error", err)
		os.Exit(1)
	}
}

func main() {
	if os.Args[1] == "load" {
		runLoad(os.Args[2], os.Args[3], os.Args[4], os.Args[5:])
		return
	}

	senders := make(map[string]sender)
	var queues []chan<- int
	for _, argument := range os.Args[2:] {
		fields := strings.Split(argument, ",")
		a := app{brokers: strings.Split(os.Args[1], ","), name: fields[0], group: fields[1]}
		client, _, _ := strings.Cut(a.name, ".")
		if a.has("keyed") {
			queues = append(queues, startKeyed(a, client))
		} else {
			senders[a.name] = clients[client](a)
		}
	}

	for lines := bufio.NewScanner(os.Stdin); lines.Scan(); {
		n, err := strconv.Atoi(lines.Text())
		check(err)

		for _, due := range queues {
			due <- n
		}
		for name, send := range senders {
			go func() { report(name, n, send(int32(n%partitions), fmt.Append(nil, n))) }()
		}
	}
}
