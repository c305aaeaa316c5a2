package cli

import (
	"errors"
	"fmt"
	"strings"

	"github.com/sluicelog/sluice/cmd/sluice/ops/partitioning"
)

// choosePartitioner resolves --partitioner. With -J that flag also replaces the partitions of the lines.
func (o *produceFlags) choosePartitioner(given bool) (err error) {
	if o.partitioner, err = partitioning.Named("--partitioner", o.partitionerName); err != nil {
		return err
	}
	if given && (o.partition >= 0 || strings.Contains(o.format, "%p")) {
		return usagef("--partitioner cannot be combined with a partition from -p or -f")
	}

	o.partitioner.Chosen = given
	o.partitionSet = o.partitionSet || given
	return nil
}

func (e *env) checkPartitioner(c *client, topic string, partitions int, o *produceFlags) error {
	warning, err := o.partitioner.Check(e.ctx, c.service(), topic, partitions)
	if misfit, ok := errors.AsType[*partitioning.MisfitError](err); ok {
		return fmt.Errorf("%w; add --partitioner %s", err, misfit.Fitting)
	}
	if warning != "" {
		e.warn("%s", warning)
	}
	return err
}
