package main

import (
	"context"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/IBM/sarama"
)

type claims struct{ reader }

func (claims) Setup(sarama.ConsumerGroupSession) error   { return nil }
func (claims) Cleanup(sarama.ConsumerGroupSession) error { return nil }

func (c claims) ConsumeClaim(session sarama.ConsumerGroupSession, claim sarama.ConsumerGroupClaim) error {
	for m := range claim.Messages() {
		if c.mode == "commit" {
			session.MarkMessage(m, "")
			session.Commit()
		}
		c.record(string(m.Value))
	}
	return nil
}

func withSarama(ctx context.Context, r reader) error {
	config := sarama.NewConfig()
	config.Metadata.AllowAutoTopicCreation = false
	config.Consumer.Offsets.AutoCommit.Enable = false
	if r.policy == "earliest" {
		config.Consumer.Offsets.Initial = sarama.OffsetOldest
	}
	client, err := sarama.NewClient(r.brokers, config)
	if err != nil {
		return err
	}
	defer func() { r.check(client.Close()) }()

	if r.mode == "monitor" {
		return monitorWithSarama(client, r)
	}
	group, err := sarama.NewConsumerGroupFromClient(r.group, client)
	if err != nil {
		return err
	}

	for ctx.Err() == nil {
		topics := subscription(client, r)
		session, end := context.WithCancel(ctx)
		go endOnChange(session, end, func() bool { return !slices.Equal(topics, subscription(client, r)) })
		if err := group.Consume(session, topics, claims{r}); err != nil && ctx.Err() == nil {
			r.check(err)
			time.Sleep(time.Second)
		}
		end()
	}
	return group.Close()
}

// subscription resolves a pattern, which sarama leaves to the application.
func subscription(client sarama.Client, r reader) []string {
	if !r.hasPattern() {
		return strings.Split(r.topics, ",")
	}

	r.check(client.RefreshMetadata())
	topics, err := client.Topics()
	r.check(err)
	slices.Sort(topics)
	pattern := regexp.MustCompile(r.topics)
	return slices.DeleteFunc(topics, func(topic string) bool { return !pattern.MatchString(topic) })
}

func endOnChange(session context.Context, end context.CancelFunc, changed func() bool) {
	for {
		select {
		case <-session.Done():
			return
		case <-time.After(refresh):
			if changed() {
				end()
			}
		}
	}
}

func monitorWithSarama(client sarama.Client, r reader) error {
	admin, err := sarama.NewClusterAdminFromClient(client)
	if err != nil {
		return err
	}
	offsets, err := admin.ListConsumerGroupOffsets(r.group, map[string][]int32{r.topics: {0, 1}})
	if err != nil {
		return err
	}

	for p := range int32(2) {
		r.record(fmt.Sprint(offsets.GetBlock(r.topics, p).Offset))
	}
	return nil
}
