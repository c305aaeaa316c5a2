package cli

import (
	"strings"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/sluicelog/sluice/cmd/sluice/ops/partitioning"
)

const partitionerRemedy = "add --partitioner %s"

// hasPartition reports whether -p or -f gives the partitions of the records.
func (o *produceFlags) hasPartition() bool {
	return o.partition >= 0 || strings.Contains(o.format, "%p")
}

// choosePartitioner resolves --partitioner. With -J that flag also replaces the partitions of the lines.
func (o *produceFlags) choosePartitioner(given bool) (err error) {
	if o.partitioner, err = partitioning.Named("--partitioner", o.partitionerName); err != nil {
		return err
	}
	if given && o.hasPartition() {
		return usagef("--partitioner cannot be combined with a partition from -p or -f")
	}

	o.partitioner.Chosen = given
	o.partitionSet = o.partitionSet || given
	return nil
}

// checkPartitioner judges the keys of -J by a sample, so that a copy is rejected before its first key.
func (e *env) checkPartitioner(c *client, topic string, o *produceFlags) error {
	placement, err := o.partitioner.Open(c.service(), topic)
	if err != nil {
		return err
	}
	defer placement.Close()

	found := placement.Sampled(e.ctx)
	if err := found.Refusal(partitionerRemedy); err != nil {
		return err
	}
	if found.Text != "" {
		e.warn("%s", found.Text)
	}
	return nil
}

// warnOfPlacement warns of the first record that would not replace the value of its key, before it is sent.
func (e *env) warnOfPlacement(placement *partitioning.Placement, topic string, o *produceFlags, next recordReader) recordReader {
	if topic == "" || o.hasPartition() {
		return next
	}

	warned := false
	return func() (*kgo.Record, error) {
		r, err := next()
		if err != nil || warned || r.Key == nil || r.Topic != "" && r.Topic != topic {
			return r, err
		}

		found := placement.CheckSuspect(e.ctx, &kgo.Record{Key: r.Key, Value: r.Value, Partition: -1})
		if found.Text != "" { // The check after the produce covers the other tombstones.
			warned = true
			e.warn("%s", found.Warning(partitionerRemedy))
		}
		return r, nil
	}
}
