package store

import "github.com/sluicelog/sluice/kafkaproto/capacity"

// Capacity reports the use of Options.MaxLogs.
func (s *Store) Capacity(sink capacity.Sink) {
	logs := s.Logs()
	use := capacity.Use{Limit: capacity.Replicas, Used: int64(len(logs)), Max: int64(s.o.MaxLogs)}
	if use.Near() {
		topics := capacity.Tally{}
		for _, l := range logs {
			topics[l.tp.Topic]++
		}
		use.Topic, _ = topics.Largest()
	}
	sink(use)
}

// ProducerCapacity returns how full the log's table of producers is. That of an offline log is empty.
func (l *Log) ProducerCapacity() capacity.Use {
	if l.Offline() != nil {
		return capacity.Use{Limit: capacity.PartitionProducers}
	}

	l.prod.Lock()
	defer l.prod.Unlock()
	return l.prod.state.Capacity()
}
