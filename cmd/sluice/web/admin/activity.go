package admin

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/sluicelog/sluice/cmd/sluice/broker/access/authn"
	"github.com/sluicelog/sluice/cmd/sluice/broker/api"
	"github.com/sluicelog/sluice/cmd/sluice/broker/host"
	"github.com/sluicelog/sluice/cmd/sluice/calls/activity"
	"github.com/sluicelog/sluice/kafkaproto"
)

// The timeout of methodActivity covers one round trip on an open link, and half of it is left for the broker's own work.
var methodActivity = host.Method[activity.Query, activity.Report]{
	ID: activity.Method, Request: host.JSON[activity.Query](), Response: host.JSON[activity.Report](), Timeout: time.Second,
}

// Activity implements console.Host.
func (h consoleHost) Activity(ctx context.Context, q activity.Query) activity.Report {
	return h.s.ClusterActivity(ctx, q)
}

// ClusterActivity adds up the reports of all brokers. It leaves out fenced brokers, which have no clients.
func (s *Server) ClusterActivity(ctx context.Context, q activity.Query) activity.Report {
	c := s.source.Load()
	if c == nil {
		return activity.Report{}
	}
	self := int32(c.Broker.NodeID)
	var others []kafkaproto.NodeID
	for _, id := range c.activeBrokers() {
		if id != self {
			others = append(others, kafkaproto.NodeID(id))
		}
	}

	all := c.activity(q)
	reports := map[int32]activity.Report{self: all}
	for _, r := range methodActivity.CallAll(ctx, c.cluster, others, q) {
		if r.Err != nil {
			r.Value = activity.Report{Missing: []int32{int32(r.Node)}}
		}
		reports[int32(r.Node)] = r.Value
		all.Add(r.Value)
	}
	all.Coverage = c.sampler.roster.Cover(q, reports)
	all.KeepGroupThrottles()
	return all
}

func (c *collector) activeBrokers() (ids []int32) {
	for _, n := range c.Broker.Controller.Image().Brokers() {
		if !n.Fenced {
			ids = append(ids, int32(n.ID))
		}
	}
	return ids
}

func (c *collector) activity(q activity.Query) activity.Report {
	c.sampler.queried.Store(int64(activity.SlotAt(time.Now())))
	r := c.sampler.history.Report(q)
	if len(q.Groups) > 0 && c.Broker.Shares != nil {
		for _, p := range c.Broker.Shares.Stats() {
			if slices.Contains(q.Groups, p.Group) {
				r.Queues = append(r.Queues, c.queuePartition(&p))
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
	if q.Principal != "" {
		r.Logins = c.loginsLike(q.Principal)
	}
	if q.Progress && len(q.Groups) > 0 {
		r.Commits, r.Stalls = c.sampler.commits.commits(q.Groups[0]), c.sampler.stalls.of(q.Groups[0])
		r.AddRebalances(q.Groups[0], c.Broker.RebalancesOf(q.Groups[0]))
		r.GroupClients, r.Throttles = c.Broker.ThrottlesOf(q.Groups[0], c.Server.OpenConns())
		if c.Groups != nil {
			r.Deadlines = c.deadlines(q.Groups[0])
		}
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
