package admin

import (
	"sync"

	"github.com/sluicelog/sluice/cmd/sluice/broker/api"
	"github.com/sluicelog/sluice/controller/limit"
)

// prefixTraffic adds up the counters of each limited prefix's topics. A plain sum would fall when a topic is deleted.
type prefixTraffic struct {
	mu     sync.Mutex
	seen   map[*api.TopicStats]traffic
	totals map[string]traffic
}

// advance returns the totals by prefix, which the caller must not change.
func (p *prefixTraffic) advance(limits *limit.Set, topics map[string]*api.Topic) map[string]traffic {
	p.mu.Lock()
	defer p.mu.Unlock()

	totals := make(map[string]traffic, limits.Len())
	for _, l := range limits.All() {
		totals[l.Prefix] = p.totals[l.Prefix]
	}

	seen := make(map[*api.TopicStats]traffic)
	for name, t := range topics {
		if t.Internal {
			continue
		}
		seen[t.Stats] = trafficOf(t.Stats)
		for l := range limits.Matching(name) {
			total := totals[l.Prefix]
			for i := range total {
				total[i] += seen[t.Stats][i] - p.seen[t.Stats][i]
			}
			totals[l.Prefix] = total
		}
	}

	p.seen = seen
	p.totals = totals
	return totals
}

func (c *collector) collectLimits(s *sink) {
	img := c.Broker.Controller.Image()
	if img.Limits().Len() == 0 {
		return
	}

	totals := c.prefixTraffic.advance(img.Limits(), c.Broker.Topics())
	for _, l := range img.Limits().All() {
		stored := c.Broker.StoredUnder(img, l.Prefix)
		s.set("sluice_prefix_disk_bytes", float64(stored.Disk), l.Prefix)
		s.set("sluice_prefix_bucket_bytes", float64(stored.Bucket), l.Prefix)
		s.set("sluice_prefix_bytes_in_total", float64(totals[l.Prefix][0]), l.Prefix)
		s.set("sluice_prefix_bytes_out_total", float64(totals[l.Prefix][1]), l.Prefix)
		if !c.Broker.Controller.Leadership().Leading {
			continue
		}

		use := api.UseOf(img, l)
		s.set("sluice_prefix_topics", float64(use.Topics), l.Prefix)
		s.set("sluice_prefix_partitions", float64(use.Partitions), l.Prefix)
		if most, limited := l.MaxPartitions(); limited {
			s.set("sluice_prefix_max_partitions", float64(most), l.Prefix)
		}
	}
}
