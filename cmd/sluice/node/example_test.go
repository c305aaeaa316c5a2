package node_test

import (
	"context"
	"fmt"
	"log/slog"
	"os"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/sluicelog/sluice/cmd/sluice/node"
	"github.com/sluicelog/sluice/controller/config"
)

func ExampleStart() {
	check := func(err error) {
		if err != nil {
			panic(err)
		}
	}
	ctx := context.Background()
	dir, err := os.MkdirTemp("", "sluice-example-")
	check(err)
	defer func() { check(os.RemoveAll(dir)) }()

	settings, _, err := config.NewStatic(config.Layer{Name: "example", Values: map[string]string{
		"listeners":             "PLAINTEXT://127.0.0.1:0",
		"sluice.http.listeners": "127.0.0.1:0",
	}})
	check(err)
	broker, err := node.Start(ctx, node.Options{Static: settings, Dir: dir, Logger: slog.Default(), OnFailed: check})
	check(err)
	defer func() { check(broker.Stop(ctx)) }()

	client, err := kgo.NewClient(kgo.SeedBrokers(broker.Addrs()["PLAINTEXT"].String()), kgo.AllowAutoTopicCreation())
	check(err)
	defer client.Close()
	record, err := client.ProduceSync(ctx, &kgo.Record{Topic: "orders", Value: []byte("hello")}).First()
	check(err)
	fmt.Println("stored at offset", record.Offset)
	// Output: stored at offset 0
}
