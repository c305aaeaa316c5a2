package field

import (
	"fmt"
	"testing"

	"github.com/sluicelog/sluice/kafkaproto/batch"
	"github.com/sluicelog/sluice/log/schema/format"
	"github.com/sluicelog/sluice/log/selector"
)

const orderSchema = `{"type":"record","name":"Order","fields":[{"name":"id","type":"string"},{"name":"placed","type":"long"},
	{"name":"customer","type":{"type":"record","name":"Customer","fields":[{"name":"name","type":"string"},{"name":"id","type":"string"}]}},
	{"name":"lines","type":{"type":"array","items":{"type":"record","name":"Line","fields":[
		{"name":"sku","type":"string"},{"name":"quantity","type":"int"},{"name":"price","type":"double"}]}}},
	{"name":"note","type":["null","string"]},{"name":"total","type":"double"}]}`

// BenchmarkScan filters a batch of the same 1,000 orders as Avro with field(), and as JSON with json().
func BenchmarkScan(b *testing.B) {
	source := only(format.Avro, orderSchema)
	builders := map[string]*batch.Builder{"field": batch.NewBuilder(batch.BuilderOptions{}), "json": batch.NewBuilder(batch.BuilderOptions{})}
	for i := range 1000 {
		order := fmt.Appendf(nil, `{"id":"order-%06d","placed":%d,"customer":{"name":"Customer %d","id":"c%d"},"lines":[`+
			`{"sku":"A-100","quantity":2,"price":19.99},{"sku":"B-200","quantity":1,"price":5.5}],"note":null,"total":%d.25}`,
			i, 1_700_000_000_000+i, i%100, i%100, i)
		builders["json"].Add(batch.Record{Value: order})
		builders["field"].Add(*framed(must(must(source(Ref{ID: 1})).Encode(order, ""))))
	}
	for _, c := range []struct{ name, filter string }{
		{"first", "%s('$.id') LIKE '%%07'"}, {"nested", "%s('$.customer.id') = 'c7'"}, {"last", "%s('$.total') > 990"},
	} {
		for _, function := range []string{"field", "json"} {
			records, filter := must(builders[function].Build()), must(selector.Compile(fmt.Sprintf(c.filter, function)))
			b.Run(c.name+"/"+function, func(b *testing.B) {
				for b.Loop() {
					matcher, matches := filter.Matcher(0, source), 0
					_, err := records.Walk(batch.ReadLimit(), func(r *batch.Record) (bool, error) {
						ok, err := matcher.Decide(r)
						if ok {
							matches++
						}
						return true, err
					})
					if err != nil || matches != 10 {
						b.Fatalf("%d matches, %v", matches, err)
					}
				}
				b.ReportMetric(float64(b.Elapsed().Nanoseconds())/float64(b.N)/1000, "ns/record")
			})
		}
	}
}
