package referral

import (
	"math"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// Client is what a request's version implies about its sender.
type Client uint8

const (
	// NeedsGuess marks the versions before KIP-482. Some of their clients fail, or never ask another broker, when a leader
	// or coordinator is reported as unavailable.
	NeedsGuess Client = 1 << iota
	// exitsOnClose marks the versions of librdkafka. It reports that all brokers are down when it loses its last
	// connection, and programs such as kcat then exit.
	exitsOnClose
	// revisesHint marks the versions whose clients recover from a wrong leader in a hint (KIP-951). librdkafka 2.6 uses
	// the ones before. Neither it nor Java's share consumer accepts a second leader for one epoch.
	revisesHint
	// KeepsReplica marks the version of KafkaJS. It stays at its preferred replica for five minutes, even if that is down.
	KeepsReplica
	// SkipsLeaderless marks the versions of KafkaJS. Its consumer skips a partition that has neither a leader nor an error,
	// and asks again only after five minutes.
	SkipsLeaderless
)

const newest = math.MaxInt16

var versions = []struct {
	key      kmsg.Key
	from, to int16
	client   Client
}{
	{kmsg.Metadata, 0, 4, NeedsGuess | exitsOnClose},
	{kmsg.Metadata, 5, 5, NeedsGuess},
	{kmsg.Metadata, 6, 6, NeedsGuess | SkipsLeaderless},
	{kmsg.Metadata, 7, 8, NeedsGuess},
	{kmsg.Metadata, 9, 9, exitsOnClose},
	{kmsg.Metadata, 12, newest, exitsOnClose},
	{kmsg.FindCoordinator, 0, 2, NeedsGuess},
	{kmsg.JoinGroup, 0, 5, NeedsGuess},
	{kmsg.Produce, 0, 8, NeedsGuess},
	{kmsg.Produce, 11, newest, revisesHint},
	{kmsg.Fetch, 11, 11, KeepsReplica | SkipsLeaderless},
	{kmsg.Fetch, 17, newest, revisesHint},
}

// ClientOf looks a request up in the table of versions.
func ClientOf(key kmsg.Key, version int16) Client {
	for _, row := range versions {
		if row.key == key && row.from <= version && version <= row.to {
			return row.client
		}
	}
	return 0
}

// Is reports whether the client has a trait.
func (c Client) Is(trait Client) bool { return c&trait != 0 }
