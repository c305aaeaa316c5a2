package validation

import (
	"fmt"
	"strings"
	"testing"

	"github.com/sluicelog/sluice/controller/config"
	"github.com/sluicelog/sluice/controller/meta"
	"github.com/sluicelog/sluice/kafkaproto/batch"
	"github.com/sluicelog/sluice/kafkaproto/feature"
	"github.com/sluicelog/sluice/log/schema/format"
)

func TestAmbiguousIndexIsRejectedOnlyWhereFieldsAreRead(t *testing.T) {
	const text = `syntax = "proto3";
		message E { map<string, string> labels = 1; message Paid { string id = 1; } message Refunded { int32 cents = 1; } }`
	static, _, _ := config.NewStatic()
	img := meta.Empty()
	run := func(cmd meta.Command) {
		records, _, err := img.Execute(cmd, meta.Env{Static: static, Node: 1, BootstrapLevel: feature.Level6})
		if err == nil {
			img, err = img.Apply(records...)
		}
		if err != nil {
			t.Fatal(err)
		}
	}
	check := func(want string) {
		for _, rules := range []config.Validation{{Value: config.TopicName, Payload: true}, {Value: config.RecordName}} {
			b := Batch{
				Topic: "events", Rules: rules, Image: img,
				Compile: func(*meta.Schemas, *meta.Schema) (*format.Schema, error) {
					return format.Parse(format.Protobuf, text, nil)
				},
			}
			paid := append(format.AppendIndexes(format.AppendID(nil, 1), []int{0, 1}), "\x0a\x01x"...)
			if err := b.Validate(&batch.Record{Value: paid}); !strings.Contains(fmt.Sprint(err), want) {
				t.Errorf("%+v: got %v, want %s", rules, err, want)
			}
		}
	}
	run(meta.InitCluster{ClusterID: "4L6g3nShT-eMCtK--X86sw"})
	run(meta.ChangeSchemas{
		Schemas: []meta.Schema{{ID: 1, GUID: meta.SchemaGUID{1}, Type: "PROTOBUF", Text: text}},
		Added:   []meta.SubjectVersion{{Subject: "events-value", Version: 1, ID: 1}, {Subject: "E.Paid", Version: 1, ID: 1}},
	})
	check("<nil>")
	run(meta.AlterConfigs{Resources: []meta.AlterResource{{
		Type: meta.ResourceGroup, Name: "workers", Ops: []meta.AlterOp{{Name: config.ShareFilterKey, Op: meta.OpSet, Value: new("field('$.id') = 'x'")}},
	}}})
	check("is ambiguous")
}
