package main

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"os"
	"os/exec"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/sluicelog/sluice/compat/rigs/overload"
)

// bulkJob runs in a process of its own. Otherwise the application's latencies would include its waits for Go's scheduler.
type bulkJob struct {
	Load   overload.Load
	Seeds  []string
	Topic  string
	Replay bool // read the load's records instead of writing them
}

func (j bulkJob) spawn() error {
	options, err := json.Marshal(j)
	if err != nil {
		return err
	}

	c := exec.Command(os.Args[0], "bulk")
	c.Stdin = bytes.NewReader(options)
	if out, err := c.CombinedOutput(); err != nil {
		return fmt.Errorf("the load: %w\n%.2000s", err, out)
	}
	return nil
}

// runBulk is the process of a bulkJob, which it reads as JSON.
func runBulk(in io.Reader) error {
	var j bulkJob
	if err := json.NewDecoder(in).Decode(&j); err != nil {
		return err
	}

	ctx, cancel := context.WithTimeout(context.Background(), 10*time.Minute)
	defer cancel()
	if j.Replay {
		return j.replay(ctx)
	}
	return j.Load.Run(ctx, j.Seeds, j.Topic, fromClientHost)
}

func (j bulkJob) replay(ctx context.Context) error {
	client, err := kgo.NewClient(kgo.SeedBrokers(j.Seeds...), kgo.ConsumeTopics(j.Topic), fromClientHost)
	if err != nil {
		return err
	}
	defer client.Close()

	for left := j.Load.Records(); left > 0; {
		fetches := client.PollFetches(ctx)
		if err := fetches.Err(); err != nil {
			return err
		}
		left -= int64(fetches.NumRecords())
	}
	return nil
}
