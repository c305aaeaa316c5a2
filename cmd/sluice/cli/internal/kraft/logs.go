package kraft

import (
	"errors"
	"fmt"
	"maps"
	"path"
	"slices"
	"strings"

	"github.com/sluicelog/sluice/controller/coord"
	"github.com/sluicelog/sluice/controller/group"
	"github.com/sluicelog/sluice/controller/meta"
	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/kafkaproto/batch"
	"github.com/sluicelog/sluice/log/segment"
	"github.com/sluicelog/sluice/log/store"
	"github.com/sluicelog/sluice/txn/coordinator"
)

const stopCleanly = "start Kafka, stop it cleanly and copy its directory again"

func (m *metadata) sortedTopics() []*topic {
	return slices.SortedFunc(maps.Values(m.topics), func(a, b *topic) int { return strings.Compare(a.name, b.name) })
}

// matchLogs checks that the directory holds the whole cluster, and sets p.Logs.
func (p *Plan) matchLogs(found []store.Imported) error {
	self := []int32{int32(p.Identity.NodeID)}
	// Even a broker with a replica of every partition may lack the newest records and topics.
	if brokers := slices.Sorted(maps.Keys(p.kafka.brokers)); !slices.Equal(brokers, self) {
		return fmt.Errorf("it holds only node %d's share of a cluster with the brokers %v; %s", self[0], brokers, useMirror)
	}
	left := make(map[kafkaproto.TopicPartition]store.Imported)
	for _, l := range found {
		left[l.TP] = l
	}
	names := make(map[string]bool)
	for _, t := range p.kafka.sortedTopics() {
		names[t.name] = true
		for n := range int32(len(t.partitions)) {
			tp := kafkaproto.TopicPartition{Topic: t.name, Partition: n}
			l, present := left[tp]
			switch state := t.partitions[n]; {
			case state == nil || !slices.Equal(state.replicas, self):
				return fmt.Errorf("%s is not assigned to node %d alone; %s", tp, self[0], useMirror)
			case !present:
				return fmt.Errorf("%s is missing, as in one of several log.dirs or an incomplete copy; %s", tp, useMirror)
			case l.ID.Topic != t.id:
				return fmt.Errorf("%w: %s has topic id %s, but Kafka's metadata has %s", ErrConflict, tp, l.ID.Topic, t.id)
			}
			l.Epoch = t.partitions[n].epoch
			p.Logs = append(p.Logs, l)
			delete(left, tp)
		}
	}
	for _, l := range found {
		switch _, extra := left[l.TP]; {
		case extra && !p.Repair:
			return fmt.Errorf("%q is not in Kafka's metadata; %s", l.TP.String(), stopCleanly)
		case extra && names[l.TP.Topic]: // a later topic of the same name, with more partitions
			if err := p.conversion.Verify(&l); err != nil {
				return err
			}
			if l.End > 0 {
				return fmt.Errorf("%w: topic %s was created again after the first import, and %s has records; "+
					"copy them to another topic and delete the topic first", ErrConflict, l.TP.Topic, l.TP)
			}
		}
	}
	return nil
}

// verifyLogs reads all logs and sets their bounds.
func (p *Plan) verifyLogs(progress func(done, total int)) error {
	progress(0, len(p.Logs))
	starts, err := readCheckpoint(p.fs, path.Join(p.dir, "log-start-offset-checkpoint"))
	if err != nil {
		return err
	}
	flushed, err := readCheckpoint(p.fs, path.Join(p.dir, "recovery-point-offset-checkpoint"))
	if err != nil {
		return err
	}
	var errs []error
	for i := range p.Logs {
		l := &p.Logs[i]
		if err := p.conversion.Verify(l); err != nil {
			errs = append(errs, err)
		} else if reached := max(starts[l.TP], flushed[l.TP]); reached > l.End {
			errs = append(errs, fmt.Errorf("%s ends at offset %d, but Kafka's checkpoint has %d", l.TP, l.End, reached))
		} else if err := p.checkCoordinatorLog(l.TP); err != nil {
			return fmt.Errorf("%s: %w; %s", l.TP, err, useMirror)
		}
		l.Start = max(l.Start, starts[l.TP])
		progress(i+1, len(p.Logs))
	}
	if len(errs) > 0 {
		return fmt.Errorf("%w; %s", errors.Join(errs...), stopCleanly)
	}
	return nil
}

// checkCoordinatorLog rejects a log with a record that would keep its coordinator from loading.
func (p *Plan) checkCoordinatorLog(tp kafkaproto.TopicPartition) error {
	var machine interface {
		coord.KeyClassifier
		Apply(*coord.Record) error
	}
	switch tp.Topic {
	case meta.ConsumerOffsets:
		machine = group.NewMachine(group.DefaultConfig())
	case meta.TransactionState:
		machine = coordinator.NewMachine(coordinator.Config{})
	default:
		return nil
	}
	unreadable := make(map[string]error) // by key, because only the last value counts
	err := segment.ScanBatches(p.fs, path.Join(p.dir, tp.String()), func(b batch.Batch) error {
		if b.IsControl() {
			return nil
		}
		return b.Each(maxBytes, func(r *batch.Record) (bool, error) {
			err := machine.Apply(&coord.Record{Key: slices.Clone(r.Key), Value: slices.Clone(r.Value)})
			if _, versioned := coord.VersionOf(r.Value); err == nil || r.Value == nil {
				delete(unreadable, string(r.Key))
			} else if versioned && !machine.ForeignKey(r.Key) {
				unreadable[string(r.Key)] = fmt.Errorf("unsupported record at offset %d: %w", r.Offset, err)
			}
			return true, nil
		})
	})
	if err == nil && len(unreadable) > 0 {
		err = unreadable[slices.Min(slices.Collect(maps.Keys(unreadable)))]
	}
	return err
}
