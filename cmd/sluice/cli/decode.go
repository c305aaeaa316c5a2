package cli

import (
	"context"
	"errors"
	"fmt"
	"net/url"
	"regexp"
	"slices"
	"time"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/sluicelog/sluice/cmd/sluice/cli/internal/worker"
	"github.com/sluicelog/sluice/cmd/sluice/ops"
	"github.com/sluicelog/sluice/cmd/sluice/ops/decode"
	"github.com/sluicelog/sluice/cmd/sluice/ops/schemas"
	"github.com/sluicelog/sluice/kafkaproto/ask"
	"github.com/sluicelog/sluice/log/selector"
)

const (
	registryUserInfoVar = "SLUICE_SCHEMA_REGISTRY_USER_INFO"
	// rediscoverAfter separates two attempts to find the cluster's registry.
	rediscoverAfter = time.Minute
)

// exactBytes matches a format that prints the length or an encoding of a key or value, as a copy of binary records does.
var exactBytes = regexp.MustCompile(`%[KVS]|%[kvs]\{(hex|base64|unpack)`)

// decodeFlags select the schemas with which a command decodes records.
type decodeFlags struct {
	registry, dir  string
	keep, raw, all bool
}

func (o *decodeFlags) register(cmd *cobra.Command) {
	f := cmd.Flags()
	f.StringVar(&o.registry, "schema-registry", "", "decode with the registry at `URL` (login: "+registryUserInfoVar+")")
	f.StringVar(&o.dir, "schema-dir", "", "decode records with the files ID.avsc and ID.proto in this `directory`")
	f.BoolVar(&o.keep, "keep-undecodable", false, "print a value that cannot be decoded unchanged, instead of failing")
	f.BoolVar(&o.all, "decode", false, "decode by schema id even if the topic has no subject")
	f.BoolVar(&o.raw, "raw", false, "print the stored bytes; do not decode with the cluster's schemas")
}

// recordDecoder replaces keys and values in Schema Registry framing with JSON. The zero value changes nothing.
type recordDecoder struct {
	e       *env
	schemas *decode.Decoder
	// automatic means that the user has named no source. The decoder then uses the cluster's registry, and never fails.
	automatic          bool
	keep, warned, told bool
	// asked means that the user wants everything decoded that starts with a schema id. See mayDecode.
	asked, atTerminal, toldOfGuess bool
	declarations                   map[topicPart]declaration
	// forJobs fails while the registry is down. strict also fails for a value that cannot be decoded, unless the cluster
	// has no such schema.
	forJobs, strict bool
	// discoverAt is the earliest time to look for the cluster's registry again, after undiscovered.
	discoverAt   time.Time
	undiscovered error
}

// open does not contact the cluster. layout is the command's format string.
func (o *decodeFlags) open(e *env, layout string) (recordDecoder, error) {
	named := o.registry != "" || o.dir != ""
	if o.raw && (named || o.all) {
		return recordDecoder{}, usagef("--raw cannot be combined with --decode, --schema-registry or --schema-dir")
	}
	if !named {
		automatic := o.all || !o.raw && !exactBytes.MatchString(layout)
		return recordDecoder{e: e, automatic: automatic, keep: true, asked: o.all, atTerminal: isTerminal(e.stdout)}, nil
	}
	schemas, err := decode.New(decode.Options{Dir: o.dir, RegistryURL: o.registry, UserInfo: e.getenv(registryUserInfoVar), Network: e.surroundings.Network})
	if err != nil {
		return recordDecoder{}, usagef("%w", err)
	}
	return recordDecoder{e: e, schemas: schemas, keep: o.keep, asked: true}, nil
}

func (d *recordDecoder) close() {
	if d.schemas != nil {
		d.schemas.Close()
	}
}

// clusterDecoder returns a decoder for the cluster's registry, which the caller must close.
func (e *env) clusterDecoder() (*decode.Decoder, error) {
	r, err := e.openRegistry(registryFlags{loginVar: registryUserInfoVar})
	if err != nil {
		return nil, err
	}
	d, err := decode.New(decode.Options{})
	return d.Or(r), err
}

// fields returns the schemas for a filter, or nil if it reads no fields.
func (d *recordDecoder) fields(f *selector.Filter) (_ selector.Schemas, err error) {
	if inKey, inValue := f.SchemaFields(); !inKey && !inValue {
		return nil, nil
	}
	if d.schemas == nil {
		if d.schemas, err = d.e.clusterDecoder(); err != nil {
			return nil, err
		}
	}
	return d.schemas.Fields(d.e.ctx), nil
}

// decode fails only for a value that starts with a schema ID, because a binary key can look like one.
func (d *recordDecoder) decode(r *kgo.Record) error {
	if d.schemas == nil && !d.automatic {
		return nil
	}
	for _, part := range []schemas.Part{schemas.Key, schemas.Value} {
		in := inputOf(r, part)
		if !in.Framed() {
			continue
		}
		switch text, err := d.toJSON(in); {
		case err == nil:
			*part.Of(r) = text
		case d.forJobs && (registryDown(err) || d.e.ctx.Err() != nil):
			return err
		case d.strict && part == schemas.Value && (ops.KindOf(err) != ops.NotFound || !d.automatic):
			return fmt.Errorf("%w; --keep-undecodable passes such values unchanged", err)
		case !d.keep && part == schemas.Value && in.Header == nil && decode.SchemaID(in.Data) != 0:
			return failf(exitFailed, "%s/%d@%d: %v; --keep-undecodable prints such values unchanged", r.Topic, r.Partition, r.Offset, err)
		case !d.warned && (!d.automatic || ops.KindOf(err) != ops.NotFound) && d.e.ctx.Err() == nil:
			d.warned = true
			d.e.say("undecodable keys or values are printed unchanged, first at %s/%d@%d: %v", r.Topic, r.Partition, r.Offset, err)
		}
	}
	return nil
}

// inputOf returns a part of a record with its schema id header.
func inputOf(r *kgo.Record, part schemas.Part) decode.Input {
	in := decode.Input{Part: part, Topic: r.Topic, Data: *part.Of(r)}
	for _, h := range r.Headers {
		if h.Key == part.Header() {
			in.Header = h.Value
		}
	}
	return in
}

func (d *recordDecoder) toJSON(in decode.Input) ([]byte, error) {
	if d.schemas == nil && !d.e.now().Before(d.discoverAt) {
		d.schemas, d.undiscovered = d.e.clusterDecoder()
		d.discoverAt = d.e.now().Add(rediscoverAfter)
	}
	if d.schemas == nil {
		return nil, d.undiscovered
	}
	if ok, err := d.mayDecode(in); !ok {
		return in.Data, err
	}
	v := d.schemas.DecodePart(d.e.ctx, in, decode.Auto)
	switch {
	case v.Err != nil:
		return nil, v.Err
	case d.forJobs && d.automatic && v.LookupErr != nil:
		return nil, v.LookupErr
	case v.Schema == "" || d.automatic && v.LookupErr != nil:
		return in.Data, nil
	case d.automatic && !d.told && !d.atTerminal:
		d.told = true
		d.e.say("records with a schema are printed as JSON; --raw prints the stored bytes")
	}
	return []byte(v.Text), nil
}

// decodeFound returns a copy of an answer with decoded records.
func (d *recordDecoder) decodeFound(a *ask.Answer) (*ask.Answer, error) {
	decoded := *a
	decoded.Records = slices.Clone(a.Records)
	for i := range decoded.Records {
		found := &decoded.Records[i]
		r := kgoRecord(found)
		if err := d.decode(r); err != nil {
			return nil, err
		}
		found.Key, found.Value = r.Key, r.Value
	}
	return &decoded, nil
}

// before decodes each job for a handler. Unless keep is set, a job whose schema cannot be read is released, because the
// handler would get bytes where it expects JSON. It waits while the registry is down, so that an outage does not use up its deliveries.
func (d *recordDecoder) before(handle worker.Handler, keep bool) worker.Handler {
	turn := make(chan struct{}, 1) // a lock that is held across requests
	d.told, d.forJobs, d.strict = true, true, !keep
	return func(ctx context.Context, j worker.Job) (worker.Outcome, error) {
		for waited := false; ; waited = true {
			turn <- struct{}{}
			if waited {
				d.discoverAt, d.declarations = time.Time{}, nil
			}
			decoded := *j.Record // a failed attempt may have replaced the key
			err := d.decode(&decoded)
			<-turn
			switch {
			case err == nil:
				j.Record = &decoded
				return handle(ctx, j)
			case ops.KindOf(err) == ops.Denied:
				return worker.Release, worker.FatalError{Err: fmt.Errorf("job %s: %w", j, err)}
			case !registryDown(err) || ctx.Err() != nil || d.e.ctx.Err() != nil:
				return worker.Release, err
			case !waited:
				d.e.warn("job %s waits for the schema registry, which --raw does without: %v", j, err)
			}
			time.Sleep(time.Second)
		}
	}
}

// registryDown includes a connection that ends during a request.
func registryDown(err error) bool {
	return ops.KindOf(err) == ops.Unavailable || codeOf(err) == exitUnreachable || errors.As(err, new(*url.Error))
}
