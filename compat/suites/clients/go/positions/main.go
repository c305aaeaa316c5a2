// Command positions has the franz-go and sarama readers of compat/suites/clients/positions, whose package comment describes
// the input and output.
package main

import (
	"bufio"
	"context"
	"fmt"
	"os"
	"strings"
	"time"
)

// refresh is the interval at which a reader looks for new topics.
const refresh = 3 * time.Second

type reader struct {
	id, client, protocol string
	brokers              []string
	group, topics        string
	policy, mode         string
}

func (r reader) hasPattern() bool { return strings.HasPrefix(r.topics, "^") }

func (r reader) record(value string) { fmt.Println(r.id, "record", value) }

func (r reader) check(err error) {
	if err != nil {
		fmt.Println(r.id, "error", err)
	}
}

func (r reader) run(ctx context.Context) {
	if r.client == "sarama" {
		r.check(withSarama(ctx, r))
	} else {
		r.check(withFranz(ctx, r))
	}
	fmt.Println(r.id, "stopped")
}

func main() {
	stops := make(map[string]context.CancelFunc)
	for in := bufio.NewScanner(os.Stdin); in.Scan(); {
		w := strings.Fields(in.Text())
		if w[0] == "stop" {
			stops[w[1]]()
			continue
		}

		r := reader{id: w[1], client: w[2], protocol: w[3], brokers: strings.Split(w[4], ","), group: w[5], topics: w[6], policy: w[7], mode: w[8]}
		ctx, stop := context.WithCancel(context.Background())
		stops[r.id] = stop
		go r.run(ctx)
	}
}
