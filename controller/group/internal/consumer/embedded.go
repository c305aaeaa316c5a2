package consumer

import (
	"errors"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicelog/sluice/controller/group/internal/assign"
	"github.com/sluicelog/sluice/controller/group/internal/classic"
	"github.com/sluicelog/sluice/controller/group/internal/shard"
	"github.com/sluicelog/sluice/controller/group/internal/wire"
)

// maxEmbeddedVersion is the newest known version of the consumer protocol that JoinGroup and SyncGroup embed.
const maxEmbeddedVersion = 3

// classicMetadata converts a classic member. It also returns the partitions that its subscription claims.
func classicMetadata(c *classic.Migrant, topics shard.Topics) (metadata, assign.Set, error) {
	d := metadata{
		instance: c.Instance, client: c.Client, rebalanceTimeout: c.RebalanceTimeout,
		sessionTimeout: c.SessionTimeout, offers: c.Offers,
	}
	var owned assign.Set
	r := wire.NewReader(c.Offers[0].Metadata)
	version := r.Int16()
	d.topics = assign.SortedNames(r.Strings())
	r.Bytes() // user data
	// Some clients announce version 1 and omit its field.
	if version >= 1 && r.Len() > 0 {
		owned = readPartitions(r, topics)
	}
	if version >= 3 {
		r.Int32() // generation
		d.rack = r.OptionalString()
	}
	return d, owned, r.Err()
}

func readPartitions(r *wire.Reader, topics shard.Topics) assign.Set {
	var list []assign.Partition
	for n := r.Array(1); n > 0 && r.Err() == nil; n-- {
		name, indexes := r.String(), r.Int32s()
		if id, _, ok := topics.Topic(name); ok {
			list = assign.Append(list, id, indexes...)
		}
	}
	return assign.NewSet(list)
}

func decodeClassicAssignment(b []byte, topics shard.Topics) (assign.Set, error) {
	if len(b) == 0 {
		return nil, nil
	}
	r := wire.NewReader(b)
	r.Int16()
	assigned := readPartitions(r, topics)
	if len(r.Bytes()) > 0 {
		return nil, errors.New("its assignor attaches user data, which server-side assignors cannot preserve")
	}
	return assigned, r.Err()
}

// classicAssignment encodes the assignment of a classic member in the version of its subscription.
func (mb *member) classicAssignment(topics shard.Topics) []byte {
	out := kmsg.ConsumerMemberAssignment{Version: min(wire.NewReader(mb.offers[0].Metadata).Int16(), maxEmbeddedVersion)}
	for _, t := range mb.assigned.Named(topics) {
		out.Topics = append(out.Topics, kmsg.ConsumerMemberAssignmentTopic{Topic: t.Name, Partitions: t.Indexes})
	}
	return out.AppendTo(nil)
}
