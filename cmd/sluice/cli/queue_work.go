package cli

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"strconv"
	"sync"
	"time"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/sluicelog/sluice/cmd/sluice/cli/internal/worker"
	"github.com/sluicelog/sluice/cmd/sluice/ops"
	"github.com/sluicelog/sluice/cmd/sluice/ops/groupadmin"
	"github.com/sluicelog/sluice/cmd/sluice/ops/groups"
	"github.com/sluicelog/sluice/cmd/sluice/ops/offsets"
	"github.com/sluicelog/sluice/controller/config"
)

const maxConcurrency = 2000

type workFlags struct {
	worker.Options
	post       string
	untilEmpty bool
	decode     decodeFlags

	getsAborted bool // see deliversAborted
	halt        haltCheck
}

func (e *env) queueWorkCommand() *cobra.Command {
	var o workFlags
	cmd := &cobra.Command{
		Use:   "work QUEUE -- PROGRAM [ARG...]",
		Short: "Run a program, or call a web service, for each job",
		Long: `The program runs without a shell. It gets the value on standard input, and the rest in SLUICE_JOB_KEY,
SLUICE_JOB_HEADER_NAME, SLUICE_JOB_PARTITION, SLUICE_JOB_OFFSET and SLUICE_JOB_DELIVERY_COUNT. Exit status 0 accepts the
job, 65 rejects it, and any other releases it for another attempt.

With --post, the value is the body of a request, and the rest is in headers such as Sluice-Job-Key. A 2xx status accepts
the job, 422 rejects it, and any other releases it.

The lock of a job is renewed while it runs. At SIGTERM or Ctrl-C the running jobs finish first. While every job fails,
the worker gives up one after each pause of up to 20 s, and releases the others.
With --until-empty, it exits with 1 if a job was rejected or failed its last delivery, or if the remaining jobs
need a change of the settings.`,
		Example: `  sluice queue work jobs -- ./resize --small
  sluice queue work jobs --concurrency 8 --timeout 5m -- python3 job.py
  sluice queue work jobs --until-empty --post http://localhost:8000/jobs`,
		Args:              cobra.MinimumNArgs(1),
		ValidArgsFunction: e.completeGroups,
		Annotations:       map[string]string{clientVerb: "yes"},
		RunE: func(cmd *cobra.Command, args []string) (err error) {
			e.stdout, e.stderr = sharedWriter(e.stdout), sharedWriter(e.stderr)
			switch o.Topic, o.Warn = args[0], e.warnIfHeard; {
			case len(args) > 1 && cmd.ArgsLenAtDash() != 1, (len(args) > 1) == (o.post != ""):
				return usagef("give a queue, and then either -- PROGRAM or --post URL")
			case o.Concurrency < 1 || o.Concurrency > maxConcurrency:
				return usagef("invalid --concurrency %d: must be from 1 to %d", o.Concurrency, maxConcurrency)
			case o.Timeout < 0:
				return usagef("invalid --timeout %v: must not be negative", o.Timeout)
			case o.post != "":
				o.Handle, err = worker.Post(e.ctx, e.surroundings.Network, o.post, o.Concurrency, e.warn)
			default:
				o.Handle, err = worker.Program(args[1:], e.environ, e.stdout, e.stderr)
				o.Unfit = e.outputClosed
			}
			if err != nil {
				return usagef("%w", err)
			}
			return e.queueWork(&o)
		},
	}
	f := cmd.Flags()
	f.StringVar(&o.post, "post", "", "send each job to this `URL` instead of running a program")
	f.StringVarP(&o.Group, "group", "g", "", "an existing share group (default: the queue's)")
	f.IntVar(&o.Concurrency, "concurrency", 1, "number of jobs that run in parallel")
	f.DurationVar(&o.Timeout, "timeout", 0, "stop and release a job after this time (default: no limit)")
	f.BoolVar(&o.untilEmpty, "until-empty", false, "exit when the queue has no unfinished job")
	f.BoolVar(&o.Excerpts, "keep-error-output", false, "put 200 bytes of standard error, or of the response, into a dead letter")
	o.decode.register(cmd)
	return cmd
}

// outputClosed fails once nobody reads the output that the programs inherit, because SIGPIPE would end each of them.
func (e *env) outputClosed() error {
	if unheard(e.stdout) || unheard(e.stderr) {
		return errors.New("the worker's output is closed, so it takes no more jobs")
	}
	return nil
}

// warnIfHeard does not let SIGPIPE end the worker before it has acknowledged its jobs.
func (e *env) warnIfHeard(format string, args ...any) {
	if !unheard(e.stderr) {
		e.warn(format, args...)
	}
}

// sharedWriter makes a stream safe for parallel jobs. A file is passed to them as it is.
func sharedWriter(w io.Writer) io.Writer {
	if _, ok := w.(*os.File); ok {
		return w
	}
	return &lockedWriter{w: w}
}

type lockedWriter struct {
	mu sync.Mutex
	w  io.Writer
}

func (l *lockedWriter) Write(p []byte) (int, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.w.Write(p)
}

func (e *env) queueWork(o *workFlags) error {
	decoder, err := o.decode.open(e, "")
	if err != nil {
		return err
	}
	defer decoder.close()
	o.Handle = decoder.before(o.Handle, o.decode.keep)
	c, err := e.connect(e.ctx, kgo.MetadataMinAge(groupMetadataAge))
	if err != nil {
		return err
	}
	defer c.Close()
	if err := e.timed(func(ctx context.Context) error { return o.resolve(ctx, c) }); err != nil {
		return c.explain(err)
	}
	if o.getsAborted {
		o.Admit = e.committedJobs(c, o.Group)
	}
	if o.untilEmpty {
		o.Empty = func(ctx context.Context) (bool, error) { return o.empty(ctx, c, e.timeout) }
	}
	c.dialer.reportOutages(e.warnIfHeard)
	explainChange := e.watchClusterID(c)
	done, err := worker.Run(e.ctx, o.Options)
	err = explainChange(err)
	e.say("accepted %s, released %d and rejected %d", count(done.Accepted, "job"), done.Released+done.Exhausted, done.Rejected)
	switch failed := o.failedJobs(done); {
	case err == nil && o.untilEmpty && !done.Emptied:
		return failf(exitInterrupted, "%w", errors.Join(errors.New("the worker was stopped before the queue was empty"), failed))
	case err == nil && o.untilEmpty:
		return failed
	case failed != nil && !o.halt.halted: // Those jobs may not be dead letters yet.
		e.warn("%v", failed)
	}
	return c.explain(err)
}

// failedJobs returns an error that counts the jobs that will not be delivered again, or nil.
func (o *workFlags) failedJobs(done worker.Summary) error {
	switch n := done.Rejected + done.Exhausted; {
	case o.DeliveryLimit == 0 && n+done.Released > 0:
		return fmt.Errorf("%s failed, and may be dead letters (without DescribeConfigs on the group, the worker cannot tell); "+
			"see: sluice queue describe %s", count(n+done.Released, "job"), shellArg(o.Group))
	case n == 0:
		return nil
	case o.DeadLetters == "":
		return fmt.Errorf("%s failed permanently, and group %s has no dead-letter topic", count(n, "job"), shellArg(o.Group))
	case !done.Emptied: // A job is unfinished until the broker has written its dead letter.
		return fmt.Errorf("%s failed permanently; to see the dead letters that are written so far: sluice redrive %s --list",
			count(n, "job"), shellArg(o.DeadLetters))
	case n == 1:
		return fmt.Errorf("1 job became a dead letter; to run it again: sluice redrive %s", shellArg(o.DeadLetters))
	default:
		return fmt.Errorf("%s became dead letters; to run them again: sluice redrive %s", count(n, "job"), shellArg(o.DeadLetters))
	}
}

// readLimits leaves the limit at 0 for a user who may not read the group's settings.
func (o *workFlags) readLimits(ctx context.Context, c *client) error {
	all, err := c.groups().SettingsInForce(ctx, o.Group)
	o.getsAborted = deliversAborted(all)
	for _, s := range all.Configs {
		switch s.Key {
		case "share.delivery.count.limit":
			o.DeliveryLimit, _ = strconv.Atoi(s.MaybeValue()) // The broker has validated it.
		case config.DeadLetterTopicKey:
			o.DeadLetters = s.MaybeValue()
		}
	}
	if ops.KindOf(err) == ops.Denied {
		return nil
	}
	return err
}

// resolve creates nothing, because a group with a misspelt name would start at the end of the topic.
func (o *workFlags) resolve(ctx context.Context, c *client) error {
	if err := c.groups().CheckShareSupport(ctx); err != nil {
		return err
	}
	queues := c.service()
	queues.Style.Advise = func(_ ops.Problem, name string) string {
		return "to create it, run: sluice queue create " + shellArg(name)
	}
	topics, err := queues.Topics(ctx, o.Topic)
	if err != nil {
		return err
	}
	if o.Client, o.TopicID = c.Client, topics[0].ID; o.Group == "" {
		o.Group = o.Topic
	}
	g, err := groups.Lookup(ctx, c.service(), o.Group, true)
	if err == nil && g.Type == groupadmin.Missing {
		return failf(exitNotFound, "share group %q does not exist; create a queue with sluice queue create, or a group with: "+
			"sluice group seek --share --to start --topic %s %s", o.Group, o.Topic, shellArg(o.Group))
	} else if err != nil {
		return err
	}
	return o.readLimits(ctx, c)
}

// empty reads the end offsets last, so that it sees the jobs that the finished ones have added.
func (o *workFlags) empty(ctx context.Context, c *client, timeout time.Duration) (bool, error) {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	positions, err := c.groups().Positions(ctx, groupadmin.Group{Name: o.Group, Type: groupadmin.Share})
	if err != nil {
		return false, err
	}
	logs, err := offsets.Resolve(ctx, c.service(), offsets.Query{Topics: []string{o.Topic}})
	var unfinished []int32
	var reached int64
	for k, log := range logs {
		reached += positions[k].Offset
		if max(positions[k].Offset, log.Start) < log.End {
			unfinished = append(unfinished, k.Number)
		}
	}
	if err != nil || len(unfinished) == 0 {
		return len(unfinished) == 0, err
	}
	if err := o.halt.check(ctx, c, o.Group, reached, map[string][]int32{o.Topic: unfinished}); err != nil {
		return false, worker.FatalError{Err: err}
	}
	return false, nil
}
