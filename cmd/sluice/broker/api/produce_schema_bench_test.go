//go:build unix

package api

import (
	"fmt"
	"syscall"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicelog/sluice/controller/config"
	"github.com/sluicelog/sluice/kafkaproto/batch"
	"github.com/sluicelog/sluice/kafkaproto/server"
	"github.com/sluicelog/sluice/log/schema/format"
	"github.com/sluicelog/sluice/log/vfs"
)

const orderSchema = `{"type":"record","name":"Order","fields":[{"name":"id","type":"string"},{"name":"placed","type":"long"},
	{"name":"customer","type":{"type":"record","name":"Customer","fields":[{"name":"name","type":"string"},{"name":"id","type":"string"}]}},
	{"name":"lines","type":{"type":"array","items":{"type":"record","name":"Line","fields":[
		{"name":"sku","type":"string"},{"name":"quantity","type":"int"},{"name":"price","type":"double"}]}}},
	{"name":"note","type":["null","string"]},{"name":"total","type":"double"}]}`

func processCPU(b *testing.B) time.Duration {
	var usage syscall.Rusage
	if err := syscall.Getrusage(syscall.RUSAGE_SELF, &usage); err != nil {
		b.Fatal(err)
	}
	return time.Duration(usage.Utime.Nano() + usage.Stime.Nano())
}

// BenchmarkValidation produces batches of 160 Avro orders, about 16 KiB, over TCP to a broker that syncs to a real disk.
// It alternates between a topic without validation, one that checks ids and one that checks payloads, and reports the
// CPU time that each adds. The process's CPU time includes a client that only sends prepared requests.
func BenchmarkValidation(b *testing.B) {
	const records, inFlight, perTurn = 160, 5, 100
	schema, err := format.Parse(format.Avro, orderSchema, nil)
	if err != nil {
		b.Fatal(err)
	}
	var orders []batch.Record
	for i := range records {
		body, err := schema.Encode(fmt.Appendf(nil, `{"id":"order-%06d","placed":%d,"customer":{"name":"Customer %d","id":"c%d"},"lines":[`+
			`{"sku":"A-100","quantity":2,"price":19.99},{"sku":"B-200","quantity":1,"price":5.5}],"note":null,"total":%d.25}`,
			i, 1_700_000_000_000+i, i, i, i), "")
		if err != nil {
			b.Fatal(err)
		}
		orders = append(orders, withSchema(1, string(body)))
	}
	for _, codec := range []batch.Codec{batch.None, batch.LZ4} {
		b.Run(codec.String(), func(b *testing.B) {
			r := newRig(b, rigOptions{
				fs: vfs.OS(), dir: b.TempDir(), raw: true, config: map[string]string{"sluice.durability": "strict"},
				server: func(o *server.Options) { o.Poison = false },
			})
			c := r.dial()
			var requests [3]*kmsg.ProduceRequest
			for i, name := range []string{"off", "id", "payload"} {
				r.register(name+"-value", 1, format.Avro, orderSchema)
				topic := r.create(name, 1, config.ValueValidationKey, fmt.Sprint(i > 0), "schema.validation.payload", fmt.Sprint(i > 1))
				requests[i] = produceRequest(topic, -1, batchWith(batch.BuilderOptions{Codec: codec}, orders...), 0)
				requests[i].SetVersion(12)
			}
			var spent [3]time.Duration
			for turn := 0; b.Loop(); turn++ {
				for n := range requests {
					i, before := (turn+n)%len(requests), processCPU(b)
					for sent := range perTurn + inFlight {
						if sent >= inFlight {
							wantCode(b, "produce", c.receive(requests[i]).(*kmsg.ProduceResponse).Topics[0].Partitions[0].ErrorCode, nil)
						}
						if sent < perTurn {
							c.send(requests[i])
						}
					}
					spent[i] += processCPU(b) - before
				}
			}
			b.ReportMetric(float64(spent[0])/float64(b.N*perTurn*records), "off-cpu-ns/record")
			b.ReportMetric(100*float64(spent[1]-spent[0])/float64(spent[0]), "id-added-%")
			b.ReportMetric(100*float64(spent[2]-spent[0])/float64(spent[0]), "payload-added-%")
		})
	}
}
