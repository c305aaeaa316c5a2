package cli

import (
	"bytes"
	"cmp"
	"context"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/sluicelog/sluice/cmd/sluice/ops/roundtrip"
	"github.com/sluicelog/sluice/cmd/sluice/ops/schemas"
)

// encodeFlags select the schemas with which produce encodes JSON.
type encodeFlags struct {
	key, value schemas.Choice
	registry   string
	fixedKey   bool // from --key, and not from the input
}

func (o *encodeFlags) register(cmd *cobra.Command) {
	f := cmd.Flags()
	o.key.Part, o.value.Part = schemas.Key, schemas.Value
	for _, c := range []*schemas.Choice{&o.key, &o.value} {
		part := string(c.Part)
		f.StringVar(&c.Schema, part+"-schema", "", "encode JSON "+part+"s with this `version` of TOPIC-"+part+": latest, a number or id:N")
		f.StringVar(&c.Message, part+"-message", "", "`name` of the "+part+"'s Protobuf message (default: the first)")
	}
	f.StringVar(&o.registry, "schema-registry", "", "encode with the registry at `URL` (login: "+registryUserInfoVar+")")
}

// check rejects an empty schema, which would send JSON unencoded if a script's variable were unset.
func (o *encodeFlags) check(given func(flag string) bool) error {
	o.fixedKey = given("key")
	switch {
	case given("key-schema") && o.key.Schema == "", given("value-schema") && o.value.Schema == "":
		return usagef("--key-schema and --value-schema must not be empty")
	case o.registry != "" && !o.wanted():
		return usagef("--schema-registry requires --key-schema or --value-schema")
	}
	return cmp.Or(o.key.Check(), o.value.Check())
}

func (o *encodeFlags) wanted() bool { return o.key.Schema != "" || o.value.Schema != "" }

// encoding returns a reader that encodes the records of next. The schemas of the default topic are fetched at once.
func (o *encodeFlags) encoding(e *env, r *schemas.Registry, topic string, next recordReader) (_ recordReader, err error) {
	byTopic, read := map[string]schemas.Encoders{}, 0
	encoders := func(topic string) (_ schemas.Encoders, err error) {
		if byTopic[topic] == nil {
			byTopic[topic], err = r.Encoders(e.ctx, topic, o.key, o.value)
		}
		return byTopic[topic], err
	}
	if topic != "" {
		_, err = encoders(topic)
	}
	return func() (*kgo.Record, error) {
		rec, err := next()
		for read++; err == nil && o.blank(rec); read++ {
			rec, err = next()
		}
		if err != nil {
			return nil, err
		}
		all, err := encoders(cmp.Or(rec.Topic, topic))
		if err == nil {
			err = all.Encode(e.ctx, rec)
		}
		if err != nil {
			return nil, fmt.Errorf("record %d and those after it were not sent: %w", read, err)
		}
		return rec, nil
	}, err
}

// blank reports whether a record comes from an empty line, and is not a tombstone.
func (o *encodeFlags) blank(r *kgo.Record) bool {
	return r.Value != nil && len(bytes.TrimSpace(r.Value)) == 0 && (len(r.Key) == 0 || o.fixedKey && o.value.Schema != "")
}

const (
	// subjectWait bounds the search for one subject, which only leads to a warning.
	subjectWait = 2 * time.Second
	// maxSubjectChecks bounds the searches for an input that names many topics.
	maxSubjectChecks = 16
)

// warnOfPlainBytes warns once for each subject whose topic receives bytes without a schema id. It asks the registry in the
// background, until wait returns.
func (e *env) warnOfPlainBytes(topic string, next recordReader) (_ recordReader, wait func()) {
	type use struct {
		topic string
		part  schemas.Part
	}
	var checks sync.WaitGroup
	var mu sync.Mutex // The reader can outlive wait.
	var checked []use
	done := false
	read := func() (*kgo.Record, error) {
		r, err := next()
		mu.Lock()
		defer mu.Unlock()
		for _, part := range [...]schemas.Part{schemas.Key, schemas.Value} {
			if err != nil || done || len(checked) == maxSubjectChecks {
				break
			}
			u := use{cmp.Or(r.Topic, topic), part}
			if in := inputOf(r, part); in.Data != nil && !slices.Contains(checked, u) && !in.Framed() {
				checked = append(checked, u)
				checks.Go(func() {
					if e.hasSubject(part.Subject(u.topic)) {
						mu.Lock()
						defer mu.Unlock()
						e.warn("subject %s has a schema, but %ss are sent without it, so deserializers will fail; to encode JSON, add --%s-schema latest",
							part.Subject(u.topic), part, part)
					}
				})
			}
		}
		return r, err
	}
	return read, func() {
		mu.Lock()
		done = true
		mu.Unlock()
		checks.Wait()
	}
}

// hasSubject returns false if the registry cannot be asked.
func (e *env) hasSubject(subject string) (found bool) {
	e.askRegistry(func(ctx context.Context, r *schemas.Registry) {
		versions, err := r.Numbers(ctx, subject, false)
		found = err == nil && len(versions) > 0
	})
	return found
}

// askRegistry calls ask if the cluster's registry can be reached soon. It prints nothing.
func (e *env) askRegistry(ask func(context.Context, *schemas.Registry)) {
	ctx, cancel := context.WithTimeout(e.ctx, roundtrip.Extend(e.ctx, subjectWait))
	defer cancel()
	silent := *e
	silent.ctx, silent.quiet, silent.verbose = ctx, true, false
	if registry, err := silent.openRegistry(registryFlags{loginVar: registryUserInfoVar}); err == nil {
		defer registry.Close()
		ask(ctx, registry)
	}
}

// recordReader returns the next record of the input, or io.EOF.
type recordReader = func() (*kgo.Record, error)
