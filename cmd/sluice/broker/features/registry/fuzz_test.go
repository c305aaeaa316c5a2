//go:build unix

package registry

import (
	"fmt"
	"runtime"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/sluicelog/sluice/log/schema/format"
)

// maxCPU bounds the processor time for one input of at most maxFuzzBytes, with room for the race detector.
const maxCPU, maxFuzzBytes = 15 * time.Second, 64 << 10

// bounded fails the test if work allocates more than limit bytes, or takes more than maxCPU.
func bounded(t *testing.T, what string, limit int, work func()) {
	t.Helper()
	sample := func() (uint64, time.Duration) {
		var m runtime.MemStats
		var usage syscall.Rusage
		runtime.ReadMemStats(&m)
		syscall.Getrusage(syscall.RUSAGE_SELF, &usage)
		return m.TotalAlloc, time.Duration(usage.Utime.Nano())
	}
	bytesBefore, cpuBefore := sample()
	work()
	bytes, cpu := sample()
	if bytes-bytesBefore > uint64(limit) || cpu-cpuBefore > maxCPU {
		t.Errorf("%s allocated %d bytes (the bound is %d) in %v", what, bytes-bytesBefore, limit, cpu-cpuBefore)
	}
}

func repeated(n int, item, separator string) string {
	items := make([]string, n)
	for i := range items {
		items[i] = strings.ReplaceAll(item, "#", fmt.Sprint(i+1))
	}
	return strings.Join(items, separator)
}

var schemaTypes = []format.Type{format.Avro, format.Protobuf, format.JSON}

const recursiveOption = `syntax = "proto3"; import "google/protobuf/descriptor.proto"; message M { M m = 1; repeated int32 n = 2; }
extend google.protobuf.FileOptions { M o = 5000; }`

// costlySchemas are small schemas that take much work, each with an index into schemaTypes and a payload.
var costlySchemas = []struct {
	typ           uint8
	text, payload string
}{
	{0, `"int"`, "1"},
	{0, `[` + repeated(300, `{"type":"record","name":"R#","fields":[]}`, ",") + `]`, "\x00"},
	{0, `{"type":"array","items":"null","x":[` + repeated(20_000, "0", ",") + `]}`, "\xfe\xff\xff\x7f\x00"},
	{1, `syntax = "proto3"; message M { ` + repeated(2000, "bool f#=#;", "") + ` }`, "{}"},
	{1, recursiveOption + `option (o)` + strings.Repeat(".m", 3000) + `.n = 1;`, "{}"},
	{1, recursiveOption + repeated(50, `option (o)`+strings.Repeat(".m", 90)+`.n = #;`, ""), "{}"},
	{2, `{"pattern":"(` + strings.Repeat("ab", 90) + `){1000}"}`, `"ab"`},
	{2, `{"properties":{` + repeated(1000, `"p#":{}`, ",") + `}}`, "{}"},
	{2, `{"anyOf":[` + repeated(100, `{"items":{"maxLength":1}}`, ",") + `]}`, "[" + repeated(1000, `"abcd"`, ",") + "]"},
}

// garbage is how many times its estimate a step may allocate. The estimate is of the memory that is in use at once.
const garbage = 4

// FuzzCost compares the estimates that the memory budget relies on with what parsing, comparing, validating and encoding allocate.
func FuzzCost(f *testing.F) {
	for _, c := range costlySchemas {
		f.Add(c.typ, c.text, []byte(c.payload))
	}
	for i, text := range []string{`"int"`, recursiveOption, "{}"} { // The libraries initialize once.
		format.Parse(schemaTypes[i], text, nil)
	}
	f.Fuzz(func(t *testing.T, n uint8, text string, payload []byte) {
		if len(text)+len(payload) > maxFuzzBytes {
			return
		}
		typ := schemaTypes[int(n)%len(schemaTypes)]
		cost := format.ParseCost(typ, text, nil)
		var s, other *format.Schema
		bounded(t, "parsing", garbage*(leastWork+cost), func() { s, _ = format.Parse(typ, text, nil) })
		if s == nil {
			return
		}
		other, _ = format.Parse(typ, text, nil)
		bounded(t, "comparing", garbage*(leastWork+cost+format.CheckCost(cost, cost)), func() { format.Check(s, other, format.Full, format.Strict) })
		const bytesPerStep, stepsPerByte = 400, 32
		limit := garbage * (leastWork + bytesPerStep*stepsPerByte*len(payload))
		bounded(t, "validating", limit, func() { s.Validate(payload) })
		bounded(t, "encoding", limit+garbage*cost, func() { s.Encode(payload, "") })
	})
}

// FuzzRoutes sends a body and a query to each route of a registry that has a schema.
func FuzzRoutes(f *testing.F) {
	for i, r := range routes {
		f.Add(uint8(i), "deleted=true&normalize=true&minId=1", schema(record("a", "b?"), `"compatibility":"FULL"`, `"mode":"IMPORT"`))
		if r.pattern == "POST /subjects/{subject}/versions" {
			for _, c := range costlySchemas {
				f.Add(uint8(i), "", schema(c.text, fmt.Sprintf(`"schemaType":%q`, schemaTypes[c.typ])))
			}
			f.Add(uint8(i), "", schema(`"int"`, `"ruleSet":{"domainRules":[`+repeated(5000, "{}", ",")+`]}`))
		}
	}
	fill := strings.NewReplacer("{subject}", "s", "{version}", "1", "{id}", "1", "{context}", "c", "{guid}", "0")
	f.Fuzz(func(t *testing.T, n uint8, query, body string) {
		if len(query)+len(body) > maxFuzzBytes {
			return
		}
		b, request := newBroker(t), fill.Replace(routes[int(n)%len(routes)].pattern)+"?"+query
		b.run(step{"POST /subjects/s/versions", schema(record("a")), "200"})
		cost := max(format.ParseCost(format.JSON, body, nil), format.ParseCost(format.Protobuf, body, nil))
		bounded(t, request, garbage*(leastWork+2*cost), func() {
			if response := b.send(request, body); strings.HasPrefix(response, "5") {
				t.Errorf("%.300s", response)
			}
		})
	})
}

func TestLongOptionPathIsRejected(t *testing.T) {
	text := recursiveOption + `option (o)` + strings.Repeat(".m", 2000) + `.n = 1;`
	service := `syntax = "proto3"; package a.b; message M {} service S {` + repeated(200, "rpc R#(a.b.M) returns (a.b.M) {}", " ") + "}"
	newBroker(t).run(
		step{"POST /subjects/s/versions", schema(text, `"schemaType":"PROTOBUF"`), failure(42201, "more than 100 parts")},
		step{"POST /subjects/s/versions", schema(service, `"schemaType":"PROTOBUF"`), "200"},
	)
}
