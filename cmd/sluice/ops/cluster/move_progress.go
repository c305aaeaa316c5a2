package cluster

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"sync"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicelog/sluice/cmd/sluice/calls"
	"github.com/sluicelog/sluice/cmd/sluice/internal/wording"
	"github.com/sluicelog/sluice/cmd/sluice/ops"
)

// MoveProgress is a running reassignment. Apache Kafka reports no rates, throttle or warning.
type MoveProgress struct {
	Topic     string  `json:"topic"`
	Partition int32   `json:"partition"`
	From      []int32 `json:"from"`
	To        []int32 `json:"to"`
	// BytesLeft and TotalBytes are sums over the new replicas, or -1 if they are unknown.
	BytesLeft  int64 `json:"bytes_left"`
	TotalBytes int64 `json:"total_bytes"`
	// Rates has the bytes copied to all new replicas, and those written to the partition.
	Rates    *calls.CopyRates `json:"bytes_per_second,omitempty"`
	Throttle *calls.Throttle  `json:"throttle,omitempty"`
	// Down lists the brokers that should receive a replica, but are down.
	Down []int32 `json:"down,omitempty"`
	// Warning says why the reassignment does not catch up, and what to do.
	Warning string `json:"warning,omitempty"`
}

// Name identifies the partition.
func (m MoveProgress) Name() Name { return Name{Topic: m.Topic, Number: m.Partition} }

// Adding returns the brokers that receive a replica.
func (m MoveProgress) Adding() []int32 { return without(m.To, m.From) }

// String describes the progress in one line, without the warning.
func (m MoveProgress) String() string {
	text := fmt.Sprintf("%s: %s -> %s", m.Name(), joinIDs(m.From), joinIDs(m.To))
	if m.TotalBytes > 0 {
		text += fmt.Sprintf(", %s of %s left", wording.Bytes(m.BytesLeft), wording.Bytes(m.TotalBytes))
	}
	if len(m.Down) > 0 {
		return text + ", waiting for broker " + joinIDs(m.Down) + ", which is down"
	}
	return text + paceText(m.Rates, m.Throttle)
}

// paceText continues a line of progress with whichever of the rates and the throttle are known.
func paceText(rates *calls.CopyRates, throttle *calls.Throttle) (text string) {
	if rates != nil {
		text += fmt.Sprintf(", copying %s/s while %s/s are written", wording.Bytes(rates.Copied), wording.Bytes(rates.Written))
	}
	if throttle != nil {
		text += ", throttle " + throttle.String()
	}
	return text
}

// RunningMoves returns the reassignments, sorted by name. It omits what the client may not read or does not receive promptly.
func RunningMoves(ctx context.Context, c *ops.Client) []MoveProgress {
	brief, cancel := ops.Optional(ctx)
	defer cancel()

	// Usually there is none, and then a broker that hangs must not delay the command.
	if resp, err := kmsg.NewPtrListPartitionReassignmentsRequest().RequestWith(brief, c.Client); err != nil || len(resp.Topics) == 0 {
		return nil
	}
	brokers, err := c.Brokers(brief)
	if err != nil {
		return nil
	}
	return movesAt(ctx, c, brokers.NodeIDs())
}

// copyReports is what the brokers report about reassignments and new replicas.
type copyReports struct {
	moves    map[Name]MoveProgress
	copies   map[Name][]calls.Copy
	receives map[int32]*calls.Throttle
	fenced   []int32
	// sizes reads the sizes of all replicas at its first call.
	sizes func() map[replicaName]int64
}

// askForCopies asks several brokers, because only the leader of a partition knows its progress.
func askForCopies(ctx context.Context, c *ops.Client, brokers []int32) *copyReports {
	responses := askEach(ctx, c, brokers, listCopies)
	responsive := slices.Sorted(maps.Keys(responses))

	r := &copyReports{
		moves:    make(map[Name]MoveProgress),
		copies:   make(map[Name][]calls.Copy),
		receives: make(map[int32]*calls.Throttle),
		sizes:    sync.OnceValue(func() map[replicaName]int64 { return replicaSizes(ctx, c, responsive) }),
	}
	for _, id := range responsive {
		resp := responses[id]
		for _, t := range resp.Topics {
			for _, p := range t.Partitions {
				r.moves[Name{Topic: t.Topic, Number: p.Partition}] = MoveProgress{
					Topic: t.Topic, Partition: p.Partition, From: without(p.Replicas, p.AddingReplicas), To: without(p.Replicas, p.RemovingReplicas),
				}
			}
		}
		if report, err := calls.Copies.Get(&resp.UnknownTags); err == nil {
			r.receives[report.Broker] = report.Receives
			r.fenced = append(r.fenced, without(report.Fenced, responsive)...)
			for _, one := range report.Copies {
				name := Name{Topic: one.Topic, Number: one.Partition}
				r.copies[name] = append(r.copies[name], one)
			}
		}
	}
	return r
}

// measure sets the bytes, rates and throttle of the new replicas.
func (r *copyReports) measure(m *MoveProgress) {
	if !m.addCopies(r.copies[m.Name()], r.receives) {
		m.estimate(r.sizes())
	}
}

// movesAt returns the reassignments that some brokers report, sorted by name.
func movesAt(ctx context.Context, c *ops.Client, brokers []int32) []MoveProgress {
	reports := askForCopies(ctx, c, brokers)
	all := slices.SortedFunc(maps.Values(reports.moves), func(a, b MoveProgress) int {
		return cmp.Or(cmp.Compare(a.Topic, b.Topic), cmp.Compare(a.Partition, b.Partition))
	})
	for i := range all {
		reports.measure(&all[i])
		all[i].noteDown(reports.fenced)
	}
	return all
}

// noteDown replaces any other warning, because no throttle matters while a destination is down.
func (m *MoveProgress) noteDown(fenced []int32) {
	for _, id := range m.Adding() {
		if slices.Contains(fenced, id) {
			m.Down = append(m.Down, id)
		}
	}
	if len(m.Down) > 0 {
		m.Warning = fmt.Sprintf(`the reassignment cannot finish, because broker %d is down; start it, or `+
			`run "sluice partition move %s --cancel"`, m.Down[0], m.Name())
	}
}

// askEach sends a request to some brokers at once, and returns the prompt responses by broker.
func askEach[R any](
	ctx context.Context, c *ops.Client, brokers []int32, ask func(context.Context, kmsg.Requestor) (R, error),
) map[int32]R {
	ctx, cancel := ops.Optional(ctx)
	defer cancel()

	var mu sync.Mutex
	var requests sync.WaitGroup
	responses := make(map[int32]R)
	for _, id := range brokers {
		requests.Go(func() {
			if resp, err := ask(ctx, c.Broker(int(id))); err == nil {
				mu.Lock()
				defer mu.Unlock()
				responses[id] = resp
			}
		})
	}
	requests.Wait()
	return responses
}

func listCopies(ctx context.Context, broker kmsg.Requestor) (*kmsg.ListPartitionReassignmentsResponse, error) {
	req := kmsg.NewPtrListPartitionReassignmentsRequest()
	calls.Copies.Ask(&req.UnknownTags)
	return req.RequestWith(ctx, broker)
}

// addCopies adds up the leader's samples. It returns false, and changes nothing, unless every new replica has one.
func (m *MoveProgress) addCopies(copies []calls.Copy, receives map[int32]*calls.Throttle) bool {
	sum := *m
	for _, id := range m.Adding() {
		at := slices.IndexFunc(copies, func(c calls.Copy) bool { return c.Broker == id })
		if at < 0 {
			return false
		}

		c := copies[at]
		sum.BytesLeft += c.BytesLeft
		sum.TotalBytes += c.TotalBytes
		if c.Rates != nil {
			sum.Rates = cmp.Or(sum.Rates, &calls.CopyRates{Written: c.Rates.Written})
			sum.Rates.Copied += c.Rates.Copied
		}

		if c.Snapshot && !c.Restoring {
			c.Throttle = lower(c.Throttle, receives[id])
		}
		sum.Throttle = lower(sum.Throttle, cmp.Or(c.Throttle, c.BacklogThrottle))
		if text, remedy := c.Trend.Warning(c.Throttle); text != "" {
			sum.Warning = text + "; " + remedy
		}
	}
	*m = sum
	return true
}

// lower treats nil as no limit.
func lower(a, b *calls.Throttle) *calls.Throttle {
	if a == nil || (b != nil && b.BytesPerSecond < a.BytesPerSecond) {
		return b
	}
	return a
}

type replicaName struct {
	Name
	broker int32
}

func replicaSizes(ctx context.Context, c *ops.Client, brokers []int32) map[replicaName]int64 {
	sizes := make(map[replicaName]int64)
	describe := func(ctx context.Context, broker kmsg.Requestor) (*kmsg.DescribeLogDirsResponse, error) {
		return kmsg.NewPtrDescribeLogDirsRequest().RequestWith(ctx, broker)
	}
	for id, resp := range askEach(ctx, c, brokers, describe) {
		for _, d := range resp.Dirs {
			for _, t := range d.Topics {
				for _, p := range t.Partitions {
					name := replicaName{Name: Name{Topic: t.Topic, Number: p.Partition}, broker: id}
					sizes[name] = max(sizes[name], p.Size)
				}
			}
		}
	}
	return sizes
}

// estimate compares the sizes of the replicas, for a leader without samples.
func (m *MoveProgress) estimate(sizes map[replicaName]int64) {
	whole := int64(-1)
	for _, id := range m.From {
		if size, known := sizes[replicaName{Name: m.Name(), broker: id}]; known {
			whole = max(whole, size)
		}
	}
	if whole < 0 {
		m.BytesLeft, m.TotalBytes = -1, -1
		return
	}

	for _, id := range m.Adding() {
		m.TotalBytes += whole
		m.BytesLeft += max(whole-sizes[replicaName{Name: m.Name(), broker: id}], 0)
	}
}

// Moves is RunningMoves for the partitions that are being reassigned in a view.
func (v *View) Moves(ctx context.Context, c *ops.Client) (all []MoveProgress) {
	moving := v.Where((*Partition).Moving)
	if len(moving) == 0 {
		return nil
	}

	running := make(map[Name]MoveProgress)
	reachable := v.brokerIDs(func(b *Broker) bool { return b.State == Up })
	for _, m := range movesAt(ctx, c, reachable) {
		running[m.Name()] = m
	}
	for _, p := range moving {
		m, listed := running[p.Name]
		if !listed {
			m = MoveProgress{Topic: p.Topic, Partition: p.Number, From: p.Original(), To: p.Target(), BytesLeft: -1, TotalBytes: -1}
		}
		all = append(all, m)
	}
	return all
}
