package admin

import (
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/sluicelog/sluice/cmd/sluice/api"
	"github.com/sluicelog/sluice/cmd/sluice/internal/access/authn"
	"github.com/sluicelog/sluice/cmd/sluice/internal/activity"
	"github.com/sluicelog/sluice/kafkaproto"
)

const activityTimeout = time.Second

// Activity handles activity.Method.
func (s *Server) Activity(_ context.Context, _ kafkaproto.NodeID, body []byte) ([]byte, error) {
	c := s.source.Load()
	if c == nil || s.o.Console == nil {
		return nil, kafkaproto.Faultf(kerr.BrokerNotAvailable, "this broker is not serving the console")
	}
	var q activity.Query
	if err := json.Unmarshal(body, &q); err != nil {
		return nil, fmt.Errorf("activity query: %w", err)
	}
	return json.Marshal(c.activity(q))
}

// Activity implements console.Host. It leaves out fenced brokers, which have no clients.
func (h consoleHost) Activity(ctx context.Context, q activity.Query) activity.Report {
	c := h.s.source.Load()
	if c == nil {
		return activity.Report{}
	}
	ctx, cancel := context.WithTimeout(ctx, activityTimeout)
	defer cancel()
	nodes := c.Broker.Controller.Image().Brokers()
	reports := make([]activity.Report, len(nodes))
	var wg sync.WaitGroup
	for i, n := range nodes {
		if n.ID != c.Broker.NodeID && !n.Fenced && c.Call != nil {
			wg.Go(func() { reports[i] = c.activityOf(ctx, n.ID, q) })
		}
	}
	all := c.activity(q)
	wg.Wait()
	for _, r := range reports {
		all.Add(r)
	}
	return all
}

func (c *collector) activityOf(ctx context.Context, id kafkaproto.NodeID, q activity.Query) (r activity.Report) {
	body, err := json.Marshal(q)
	if err == nil {
		body, err = c.Call(ctx, id, activity.Method, body)
	}
	if err != nil || json.Unmarshal(body, &r) != nil {
		return activity.Report{Missing: []int32{int32(id)}}
	}
	return r
}

func (c *collector) activity(q activity.Query) activity.Report {
	c.sampler.queried.Store(int64(activity.SlotAt(time.Now())))
	r := c.sampler.history.Report(q)
	if len(q.Groups) > 0 && c.Broker.Shares != nil {
		for _, p := range c.Broker.Shares.Stats() {
			if slices.Contains(q.Groups, p.Group) {
				r.Queues = append(r.Queues, activity.QueuePartition{
					Group: p.Group, Topic: p.Topic, Partition: p.Partition, InFlight: p.InFlight, Redeliveries: p.Redeliveries,
					DeadLetters: p.DeadLetters, OldestMs: p.OldestAge.Milliseconds(),
				})
			}
		}
		for _, record := range c.Broker.Shares.InFlight(q.Groups[0], q.InFlightTopics, activity.MaxInFlight) {
			record.Member = fmt.Sprintf("%.200s", record.Member)
			r.InFlight = append(r.InFlight, activity.InFlightRecord(record))
		}
	}
	if q.Connections {
		r.Connections = c.clientConnections()
	}
	if q.Progress && len(q.Groups) > 0 {
		r.Commits, r.Stalls = c.sampler.commits.commits(q.Groups[0]), c.sampler.stalls.of(q.Groups[0])
	}
	r.Truncated = r.Truncated || max(len(r.Queues), len(r.Connections)) > activity.MaxRows
	r.Queues, r.Connections = r.Queues[:min(len(r.Queues), activity.MaxRows)], r.Connections[:min(len(r.Connections), activity.MaxRows)]
	return r
}

func (c *collector) clientConnections() (all []activity.Connection) {
	short := func(s string) string { return fmt.Sprintf("%.200s", s) }
	for _, conn := range c.Server.OpenConns() {
		if _, delegated := conn.NetConn().(interface{ Identity() authn.Identity }); delegated {
			continue // It belongs to an HTTP request, such as this one.
		}
		s := api.DescribeConn(conn)
		all = append(all, activity.Connection{
			Broker: int32(c.Broker.NodeID), Listener: conn.Listener().Name, Address: conn.RemoteAddr().String(),
			Principal: short(s.Principal), ClientID: short(s.ClientID), Software: short(strings.TrimSpace(s.Software + " " + s.SoftwareVersion)),
			LastAPI: s.LastAPI, Requests: s.Requests, ThrottledMs: s.ThrottledMs,
		})
	}
	return all
}
