package cli

import (
	"cmp"
	"fmt"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/sluicelog/sluice/cmd/sluice/internal/service/schemas"
)

// encodeFlags select the schemas with which produce encodes JSON.
type encodeFlags struct {
	key, value schemas.Choice
	registry   string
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
		if err != nil {
			return nil, err
		}
		read++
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

// recordReader returns the next record of the input, or io.EOF.
type recordReader = func() (*kgo.Record, error)
