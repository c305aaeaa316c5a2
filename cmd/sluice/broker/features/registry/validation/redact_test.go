package validation

import (
	"strings"
	"testing"

	"github.com/sluicelog/sluice/controller/config"
	"github.com/sluicelog/sluice/controller/meta"
	"github.com/sluicelog/sluice/kafkaproto/batch"
	"github.com/sluicelog/sluice/kafkaproto/feature"
	"github.com/sluicelog/sluice/log/schema/format"
)

func TestErrorsDescribeOnlyReadableSchemas(t *testing.T) {
	const text = `{"type":"record","name":"Secret","fields":[{"name":"secret","type":"string"}]}`
	static, _, _ := config.NewStatic()
	img := meta.Empty()
	for _, cmd := range []meta.Command{meta.InitCluster{ClusterID: "4L6g3nShT-eMCtK--X86sw"}, meta.ChangeSchemas{
		Schemas: []meta.Schema{{ID: 1, GUID: meta.SchemaGUID{1}, Type: "AVRO", Text: text}}, Added: []meta.SubjectVersion{{Subject: "Secret", Version: 1, ID: 1}},
	}} {
		records, _, err := img.Execute(cmd, meta.Env{Static: static, Node: 1, BootstrapLevel: feature.Level6})
		if err == nil {
			img, err = img.Apply(records...)
		}
		if err != nil {
			t.Fatal(err)
		}
	}
	// The first fails at the payload, and the second at the subject.
	for _, strategy := range []config.SubjectStrategy{config.RecordName, config.TopicRecordName} {
		for _, readable := range []bool{true, false} {
			b := Batch{
				Topic: "mine", Rules: config.Validation{Value: strategy, Payload: true}, Image: img,
				Compile: func(*meta.Schemas, *meta.Schema) (*format.Schema, error) { return format.Parse(format.Avro, text, nil) },
				MayRead: func(*meta.Schema) bool { return readable },
			}
			err := b.Validate(&batch.Record{Value: append(format.AppendID(nil, 1), 0x7e)})
			if err == nil || strings.Contains(strings.ToLower(err.Error()), "secret") != readable {
				t.Errorf("%s, readable %t: %v", strategy, readable, err)
			}
		}
	}
}
