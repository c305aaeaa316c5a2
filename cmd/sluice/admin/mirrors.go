package admin

import (
	"strconv"

	"github.com/sluicelog/sluice/kafkaproto/mirrors"
)

var (
	byMirror          = []string{"mirror"}
	byMirrorPartition = []string{"mirror", "topic", "partition"}
)

func (c *collector) collectMirrors(s *sink) {
	if c.Broker.Mirrors == nil {
		return
	}
	for _, m := range c.Broker.Mirrors.Stats() {
		s.set("sluice_mirror_fetched_bytes_total", float64(m.Bytes), m.Name)
		s.set("sluice_mirror_problems", float64(m.Problems), m.Name)
		for _, p := range m.Partitions {
			labels := []string{m.Name, p.Topic, strconv.Itoa(int(p.Partition))}
			s.flag("sluice_mirror_partition_failing", p.State == mirrors.Stopped || p.State == mirrors.Retrying, labels...)
			if p.Lag >= 0 {
				s.set("sluice_mirror_lag_records", float64(p.Lag), labels...)
			}
		}
	}
}
