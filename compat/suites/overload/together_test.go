//go:build synctests

package overload

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"slices"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/sluicelog/sluice/compat/rigs/bubble"
	"github.com/sluicelog/sluice/compat/rigs/cluster"
	"github.com/sluicelog/sluice/compat/rigs/overload"
	"github.com/sluicelog/sluice/compat/rigs/process"
	"github.com/sluicelog/sluice/compat/rigs/site"
	"github.com/sluicelog/sluice/kafkaproto/tier"
)

const (
	// faultLimit is how long a fault lasts if the load does not end before.
	faultLimit = 60 * time.Second
	// continuesWithin is the wait of a client that needs no comparison.
	continuesWithin = 15 * time.Second
	// backoffNoise is the difference between two runs that one more backoff of a client explains.
	backoffNoise = 5 * time.Second
)

// layout is a load and the volumes that limit it.
type layout struct {
	partitions int
	volume     bubble.Volume
	load       overload.Load
}

var layouts = []layout{
	{
		partitions: 6,
		volume:     bubble.Volume{BytesPerSecond: 4 << 20, IOPS: 3000, Latency: time.Millisecond},
		load:       overload.Load{Clients: 4, Acks: -1, BatchBytes: 256 << 10, RecordBytes: 15 << 10, Bytes: 48 << 20},
	},
	{
		partitions: 300,
		volume:     bubble.Volume{BytesPerSecond: 8 << 20, IOPS: 300, Latency: time.Millisecond},
		load:       overload.Load{Clients: 4, Acks: -1, BatchBytes: 16 << 10, RecordBytes: 15 << 10, Bytes: 48 << 20},
	},
}

// TestDrillUnderLoad runs each fault of the drill during a bulk load, beside an application. No client may fail or stay
// stuck with admission that does not without. CI runs some cells, and compares only if a client was harmed.
// "make soak" runs all cells both ways, with faults at several moments.
func TestDrillUnderLoad(t *testing.T) {
	type cell struct {
		fault
		layout
	}

	var inCI, others []cell
	for i, l := range layouts {
		for _, f := range faults {
			if i == 0 && f.inCI {
				inCI = append(inCI, cell{fault: f, layout: l})
			} else {
				others = append(others, cell{fault: f, layout: l})
			}
		}
	}

	all := slices.Concat(inCI, others)
	cells := uint64(len(all))
	run := tier.Of(t, uint64(len(inCI)), 0)
	for seed := range run.Seeds() {
		f := all[seed%cells].fault
		l := all[seed%cells].layout
		after := 3*time.Second + time.Duration(seed/cells%29)*130*time.Millisecond

		t.Run(fmt.Sprintf("%s/%d/seed=%d", f.name, l.partitions, seed), func(t *testing.T) {
			bubble.Test(t, func(t *testing.T) {
				with := startFaultRig(t, l, f, true).measure(f, after)
				t.Logf("with admission: %v", with)
				if with.isUnharmed() && run.Amount < cells {
					return
				}

				without := startFaultRig(t, l, f, false).measure(f, after)
				t.Logf("without: %v", without)
				if with.isWorseThan(without) {
					t.Error("admission has harmed a client")
				}
			})
		})
	}
	run.Report(t, "%d faults under a bulk load", run.Amount)
}

// outcome is what the clients have seen of a fault.
type outcome struct {
	loadTook    time.Duration
	loadStuck   bool // until the fault ended
	loadFailure error

	// longest is the application's longest wait.
	longest  time.Duration
	failures []error
}

func (o outcome) String() string {
	return fmt.Sprintf("the load took %.1f s (stuck: %t, error: %v); the application waited for up to %.1f s, with the errors %q",
		o.loadTook.Seconds(), o.loadStuck, o.loadFailure, o.longest.Seconds(), o.failures)
}

func (o outcome) isUnharmed() bool { return !o.isWorseThan(outcome{}) }

func (o outcome) isWorseThan(other outcome) bool {
	switch {
	case o.loadStuck && !other.loadStuck:
	case o.loadFailure != nil && other.loadFailure == nil:
	case len(o.failures) > 0 && len(other.failures) == 0:
	case o.longest > max(continuesWithin, other.longest+backoffNoise):
	default:
		return false
	}
	return true
}

// faultRig is a cluster for one fault.
type faultRig struct {
	*rig
	layout
	victim *cluster.Broker
	app    *overload.Application
}

// advisedTimeouts are those of docs/develop/failures.md for a vanished machine. With its defaults, a client loses 10 to 20 s
// each time that it happens to choose that broker. Its share consumer also gives up a fetch before the dial fails, and
// then keeps the old leader until its metadata expires after five minutes.
func advisedTimeouts() []kgo.Opt {
	return []kgo.Opt{
		kgo.Dialer(dialBriefly), kgo.RequestTimeoutOverhead(2 * time.Second), kgo.ProduceRequestTimeout(3 * time.Second),
		kgo.FetchMaxWait(time.Second), kgo.MetadataMinAge(time.Second),
	}
}

// dialBriefly also serves the load, which must keep its other timeouts.
func dialBriefly(ctx context.Context, _, address string) (net.Conn, error) {
	return process.DialWith(ctx, net.Dialer{Timeout: 2 * time.Second}, address)
}

func startFaultRig(t *testing.T, l layout, f fault, admission bool) *faultRig {
	brokers := 3
	if f.needsSpare {
		brokers++
	}
	settings := []string{"sluice.balancer.enable=false", "offsets.topic.num.partitions=6",
		"transaction.state.log.num.partitions=6", "share.coordinator.state.topic.num.partitions=6"}
	if !admission {
		settings = append(settings, "sluice.admission.delay.ms=0")
	}

	s := site.Start(t, brokers, settings...)
	s.Bootstrap = s.Brokers[0].Address() + "," + s.Brokers[1].Address()
	s.Sluice(fmt.Sprintf("topic create bulk -p %d -r 3", l.partitions))
	for _, topic := range []string{"events", "ledger", "jobs"} {
		s.Sluice("topic create " + topic + " -p 3 -r 3")
	}

	var opts []kgo.Opt
	if f.isSilent {
		opts = advisedTimeouts()
	}

	app, err := overload.Start(t.Context(), s.Seeds(), overload.Topics{Events: "events", Ledger: "ledger", Jobs: "jobs"}, opts...)
	t.Cleanup(app.Close)
	s.Must(err)

	r := &faultRig{rig: &rig{Site: s, admin: kadm.NewClient(s.Connect())}, layout: l, victim: s.Brokers[2], app: app}
	for _, b := range s.Brokers {
		bubble.UseVolume(b, l.volume)
	}
	return r
}

// measure also requires that no record is lost: a load that has succeeded is stored exactly once, the application reads all
// of its own, and each job is accepted in the end. It ends the cluster.
func (r *faultRig) measure(f fault, after time.Duration) (o outcome) {
	before := r.epochs()
	seen := r.app.During(func() {
		began := time.Now()
		sent := make(chan struct{})
		go func() {
			defer close(sent)
			o.loadFailure = r.load.Run(r.T.Context(), r.Seeds(), "bulk", kgo.Dialer(dialBriefly))
			o.loadTook = time.Since(began)
		}()

		time.Sleep(after)
		end := f.begin(r)
		select {
		case <-sent:
		case <-time.After(faultLimit):
			o.loadStuck = true
		}
		end()
		<-sent
	})

	r.admin = kadm.NewClient(r.Connect())
	o.failures = r.unexplained(seen.Failures, before)
	o.longest = max(seen.Events.Quantile(1), seen.Jobs.Quantile(1), seen.Commits.Quantile(1), seen.Transactions.Quantile(1))
	if err := errors.Join(seen.Failures...); errors.Is(err, overload.ErrMissing) {
		r.T.Error(err)
	}
	if o.loadFailure == nil {
		r.awaitStored("bulk", r.load.Records())
	}
	r.awaitJobsAccepted()

	r.app.Close()
	for _, b := range r.Brokers {
		b.Kill()
	}
	return o
}

// unexplained omits the failed acknowledgements in partitions that have had an election. That ends the acquisitions of
// the jobs that a worker happens to hold, which are then delivered again.
func (r *faultRig) unexplained(failures []error, before overload.Epochs) (others []error) {
	now := r.epochs()
	for _, err := range failures {
		var failed overload.AcknowledgementError
		isAcknowledgement := errors.As(err, &failed)
		partition := fmt.Sprint(failed.Topic, "-", failed.Partition)
		if isAcknowledgement && now[partition] != before[partition] {
			r.T.Logf("after an election: %v", err)
		} else {
			others = append(others, err)
		}
	}
	return others
}

// awaitJobsAccepted waits until the queue has moved past all jobs that exist now.
func (r *faultRig) awaitJobsAccepted() {
	var ends kadm.ListedOffsets
	r.Eventually(func() (err error) {
		ends, err = r.admin.ListEndOffsets(r.T.Context(), "jobs")
		return cmp.Or(err, ends.Error())
	})

	r.Eventually(func() error {
		groups, err := r.admin.DescribeShareGroupOffsets(r.T.Context(), "jobs")
		ends.Each(func(end kadm.ListedOffset) {
			if at, _ := groups["jobs"].Offsets.Lookup("jobs", end.Partition); err == nil && at.StartOffset < end.Offset {
				err = fmt.Errorf("partition %d of the queue stays at offset %d of %d", end.Partition, at.StartOffset, end.Offset)
			}
		})
		return err
	})
}
