package ask_test

import (
	"context"
	"errors"
	"fmt"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/sluicelog/sluice/kafkaproto/ask"
)

func check(err error) {
	if err != nil {
		panic(err)
	}
}

// The newest record of a key, and the same record by its id and by its offset.
func Example() {
	ctx := context.Background()
	client, err := kgo.NewClient(kgo.SeedBrokers("localhost:9092"), kgo.MaxVersions(ask.Versions()))
	check(err)
	defer client.Close()
	lookups := ask.New(client)

	record, err := lookups.Latest(ctx, "orders", []byte("u1"))
	switch {
	case errors.Is(err, ask.ErrNone):
		fmt.Println("no record has this key")
		return
	case errors.Is(err, ask.ErrIncomplete):
		fmt.Println("a newer record may exist")
		return
	}
	check(err)
	fmt.Printf("%s has %s=%s since %d\n", record.Topic, record.Key, record.Value, record.Timestamp)
	for _, header := range record.Headers {
		fmt.Printf("header %s=%s\n", header.Key, header.Value)
	}

	id, err := ask.ParseID(record.ID.String())
	check(err)
	byID, err := lookups.Record(ctx, id)
	check(err)
	byOffset, err := lookups.At(ctx, "orders", id.Partition, id.Offset)
	check(err)
	fmt.Println(byID.ID == byOffset.ID)

	exists, err := lookups.Exists(ctx, "orders", []byte("u1")) // false after a tombstone
	check(err)
	fmt.Println(exists)
}

// The records with a header, newest first: one at a time, all at once, and page by page.
func ExampleQuery() {
	ctx := context.Background()
	client, err := kgo.NewClient(kgo.SeedBrokers("localhost:9092"), kgo.MaxVersions(ask.Versions()))
	check(err)
	defer client.Close()
	lookups := ask.New(client)
	query := ask.Query{Topic: "orders", Field: "header:region", Value: []byte("eu"), Partitions: []int32{0, 1}, Limit: 100}

	show := func(record *ask.Record) { fmt.Printf("%s: %s\n", record.ID, record.Value) }
	for record, err := range lookups.History(ctx, query) {
		check(err)
		show(record)
	}

	count := func(answer *ask.Answer) { fmt.Println(len(answer.Records), answer.Complete, answer.Next) }
	all, err := lookups.Find(ctx, query)
	check(err)
	count(all)

	for page, err := range lookups.Pages(ctx, query) {
		check(err)
		count(page)
	}
}
