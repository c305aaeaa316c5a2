package validation

import (
	"fmt"
	"math"
	"math/rand/v2"
	"testing"

	"github.com/sluicelog/sluice/controller/config"
	"github.com/sluicelog/sluice/controller/meta"
	"github.com/sluicelog/sluice/kafkaproto/batch"
	"github.com/sluicelog/sluice/kafkaproto/feature"
	"github.com/sluicelog/sluice/log/schema/format"
)

// counted counts the records that reach Validate, and may offer no shortcut.
type counted struct {
	*Batch
	noShortcut bool
	records    int
}

func (c *counted) Validate(r *batch.Record) error {
	c.records++
	return c.Batch.Validate(r)
}

func (c *counted) Shortcut(first *batch.Record) (batch.Shortcut, bool) {
	if c.noShortcut {
		return batch.Shortcut{}, false
	}
	return c.Batch.Shortcut(first)
}

// avroImage has the schemas 1 for the keys of the topic t, and 2 and 3 for its values.
func avroImage(t *testing.T) *meta.Image {
	t.Helper()
	static, _, _ := config.NewStatic()
	img := meta.Empty()
	for _, cmd := range []meta.Command{meta.InitCluster{ClusterID: "4L6g3nShT-eMCtK--X86sw"}, meta.ChangeSchemas{
		Schemas: []meta.Schema{
			{ID: 1, GUID: meta.SchemaGUID{1}, Type: "AVRO", Text: `"long"`},
			{ID: 2, GUID: meta.SchemaGUID{2}, Type: "AVRO", Text: `"string"`},
			{ID: 3, GUID: meta.SchemaGUID{3}, Type: "AVRO", Text: `"boolean"`},
		},
		Added: []meta.SubjectVersion{{Subject: "t-key", Version: 1, ID: 1}, {Subject: "t-value", Version: 1, ID: 2}, {Subject: "t-value", Version: 2, ID: 3}},
	}} {
		records, _, err := img.Execute(cmd, meta.Env{Static: static, Node: 1, BootstrapLevel: feature.Level6})
		if err == nil {
			img, err = img.Apply(records...)
		}
		if err != nil {
			t.Fatal(err)
		}
	}
	return img
}

// randomPart returns a key or value that is mostly the usual one.
func randomPart(rng *rand.Rand, usual string) []byte {
	part := []byte(usual)
	switch rng.IntN(30) {
	case 0:
		return nil
	case 1:
		return part[:rng.IntN(len(part))]
	case 2:
		part[rng.IntN(len(part))] ^= 1 << rng.IntN(8)
	case 3:
		return append(format.AppendID(nil, 1+rng.Int32N(4)), 1)
	}
	return part
}

func TestTheShortcutChangesNoVerdict(t *testing.T) {
	t.Parallel()
	img, outcomes := avroImage(t), map[string]int{}
	compile := func(_ *meta.Schemas, d *meta.Schema) (*format.Schema, error) {
		return format.Parse(format.Avro, d.Text, nil)
	}
	for seed := range uint64(2000) {
		rng := rand.New(rand.NewPCG(seed, 0))
		strategies := []config.SubjectStrategy{"", config.TopicName, config.TopicName}
		rules := config.Validation{Key: strategies[rng.IntN(3)], Value: strategies[rng.IntN(3)], Payload: rng.IntN(4) > 0}
		builder := batch.NewBuilder(batch.BuilderOptions{Codec: []batch.Codec{batch.None, batch.Snappy}[rng.IntN(2)]})
		for range 1 + rng.IntN(6) {
			r := batch.Record{Key: randomPart(rng, "\x00\x00\x00\x00\x01\x80\x01"), Value: randomPart(rng, "\x00\x00\x00\x00\x02\x06abc")}
			if rng.IntN(30) == 0 {
				r.Headers = []batch.RecordHeader{{Key: format.ValueHeader, Value: format.AppendID(nil, 3)}}
			}
			builder.Add(r)
		}
		records, err := builder.Build()
		if err != nil {
			t.Fatal(err)
		}
		admit := func(noShortcut bool) (verdict, outcome string) {
			v := &counted{Batch: &Batch{Topic: "t", Rules: rules, Image: img, Compile: compile, Request: t.Context()}, noShortcut: noShortcut}
			_, perRecord, err := batch.Admit(records.Clone(), batch.Check{
				BeforeMaxMs: math.MaxInt64, AfterMaxMs: math.MaxInt64, Compression: batch.CompressionPolicy{Producer: true}, Validator: v,
			})
			return fmt.Sprint(perRecord, err, v.Unregistered), fmt.Sprint("payload ", rules.Payload, ", accepted ", err == nil, ", shortcut ", v.records == 0)
		}
		want, _ := admit(true)
		got, outcome := admit(false)
		if outcomes[outcome]++; got != want {
			t.Errorf("seed %d: got %s, want %s", seed, got, want)
		}
	}
	if len(outcomes) != 6 { // a shortcut never rejects
		t.Errorf("the batches are one-sided: %v", outcomes)
	}
}
