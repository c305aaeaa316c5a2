package cli

import (
	"cmp"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/sluicelog/sluice/cmd/sluice/internal/decode"
	"github.com/sluicelog/sluice/kafkaproto/ask"
)

const registryUserInfoVar = "SLUICE_SCHEMA_REGISTRY_USER_INFO"

// decodeFlags select the schemas with which a command decodes records.
type decodeFlags struct {
	registry, dir string
	keep          bool
}

func (o *decodeFlags) register(cmd *cobra.Command) {
	f := cmd.Flags()
	f.StringVar(&o.registry, "schema-registry", "", "decode with the registry at `URL` (login: "+registryUserInfoVar+")")
	f.StringVar(&o.dir, "schema-dir", "", "decode records with the files ID.avsc and ID.proto in this `directory`")
	f.BoolVar(&o.keep, "keep-undecodable", false, "print a value that cannot be decoded unchanged, instead of failing")
}

// recordDecoder replaces keys and values in Schema Registry framing with JSON. The zero value changes nothing.
type recordDecoder struct {
	e            *env
	schemas      *decode.Decoder
	keep, warned bool
}

func (o *decodeFlags) open(e *env) (recordDecoder, error) {
	if o.registry == "" && o.dir == "" {
		if o.keep {
			return recordDecoder{}, usagef("--keep-undecodable requires --schema-registry or --schema-dir")
		}
		return recordDecoder{}, nil
	}
	schemas, err := decode.New(decode.Options{Dir: o.dir, RegistryURL: o.registry, UserInfo: e.getenv(registryUserInfoVar)})
	if err != nil {
		return recordDecoder{}, usagef("%w", err)
	}
	return recordDecoder{e: e, schemas: schemas, keep: o.keep}, nil
}

func (d *recordDecoder) close() {
	if d.schemas != nil {
		d.schemas.Close()
	}
}

// decode never fails for a key, because a binary number can look like a Schema Registry header.
func (d *recordDecoder) decode(r *kgo.Record) (err error) {
	if d.schemas == nil {
		return nil
	}
	var keyErr error
	r.Key, keyErr = d.toJSON(r.Key)
	if r.Value, err = d.toJSON(r.Value); err != nil && !d.keep {
		return failf(exitFailed, "%s/%d@%d: %v; --keep-undecodable prints such values unchanged", r.Topic, r.Partition, r.Offset, err)
	}
	if err = cmp.Or(err, keyErr); err != nil && !d.warned {
		d.warned = true
		d.e.say("undecodable keys or values are printed unchanged, first at %s/%d@%d: %v", r.Topic, r.Partition, r.Offset, err)
	}
	return nil
}

func (d *recordDecoder) toJSON(b []byte) ([]byte, error) {
	if decode.SchemaID(b) == 0 {
		return b, nil
	}
	v := d.schemas.Decode(d.e.ctx, b, decode.Auto)
	if v.Err != nil {
		return b, v.Err
	}
	return []byte(v.Text), nil
}

// decodeFound decodes records in place. A record that is already decoded has no header and stays as it is.
func (d *recordDecoder) decodeFound(found []ask.Record) error {
	for i := 0; d.schemas != nil && i < len(found); i++ {
		r := kgoRecord(&found[i])
		if err := d.decode(r); err != nil {
			return err
		}
		found[i].Key, found[i].Value = r.Key, r.Value
	}
	return nil
}
