package registry

import (
	"math"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/sluicelog/sluice/cmd/sluice/broker/access/audit"
	"github.com/sluicelog/sluice/controller/meta"
	"github.com/sluicelog/sluice/kafkaproto/feature"
	"github.com/sluicelog/sluice/kafkaproto/memory"
)

// TestParsingIsShared sends small requests that need a large schema while other requests of one user hold its part.
func TestParsingIsShared(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := newBroker(t)
		b.run(step{"POST /subjects/money/versions", schema(strings.Replace(money, "{", `{"doc":"`+strings.Repeat("x", 200<<10)+`",`, 1)), "200"})
		held, _ := memory.Parsing.ReserveContext(b.as("admin").context(), math.MaxInt)
		late := failure(50002, "not parsed and compared")
		b.run(
			step{"POST /subjects/p/versions", schema(priced, usesMoney), late},
			step{"POST /compatibility/subjects/money/versions", schema(money), late},
			step{"GET /schemas/ids/1", "", "200"},
		)
		b.as("other").run(step{"POST /subjects/p/versions", schema(priced, usesMoney), "200"}, step{"POST /subjects/money", schema(money), failure(40403)})
		held.Release()
		b.run(step{"POST /compatibility/subjects/money/versions", schema(money), `200 {"is_compatible":true`})
		if n := memory.Parsing.Used(); n != 0 {
			t.Errorf("%d bytes are still reserved", n)
		}
	})
}

func TestResponseIsChargedBeforeItIsBuilt(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := newBroker(t)
		b.run(step{"POST /subjects/s/versions", schema(`{"type":"record","name":"R","fields":[],"doc":"` + strings.Repeat("<", 100<<10) + `"}`), "200"})
		for range 2 {
			other := memory.HTTP.NewHold()
			defer other.Release()
			other.Set(math.MaxInt32)
		}
		for _, path := range []string{"/schemas", "/schemas/ids/1", "/schemas/ids/1/schema", "/subjects/s/versions/1", "/subjects/s/metadata"} {
			hold, w := memory.HTTP.NewHold(), httptest.NewRecorder()
			b.Handler(audit.Actor{}).ServeHTTP(w, httptest.NewRequestWithContext(memory.WithHold(t.Context(), hold), "GET", path, nil))
			if w.Code != http.StatusServiceUnavailable || hold.Bytes() != 0 {
				t.Errorf("%s: status %d, %d bytes held", path, w.Code, hold.Bytes())
			}
		}
	})
}

func TestSchemaTooLargeForTheMemoryLimit(t *testing.T) {
	memory.SetLimit(64 << 20)
	defer memory.SetLimit(memory.DefaultLimit)
	text := `{"default":[` + strings.Repeat("0,", 400_000) + `0]}`
	newBroker(t).run(step{"POST /subjects/s/versions", schema(text, `"schemaType":"JSON"`), failure(42209, "sluice.memory.limit.bytes")})
	text = `{"type":"int","default":[` + strings.Repeat("0,", 150_000) + `0]}`
	newBroker(t).run(step{"POST /subjects/s/versions", schema(text), failure(42209, "sluice.memory.limit.bytes")})
}

func TestBodyWithManyValues(t *testing.T) {
	newBroker(t).run(
		step{"POST /subjects/s/versions", schema(`"int"`, `"ruleSet":{"domainRules":[`+strings.Repeat("{},", maxBodyValues)+`{}]}`), failure(42209, "values")},
		step{"POST /subjects/s/versions", schema(`{"type":"int","doc":"` + strings.Repeat(",", maxBodyValues) + `"}`), "200"},
	)
}

func TestReadOnlyBroker(t *testing.T) {
	c := newController(t, feature.Level6)
	c.broker(t).run(step{"POST /subjects/s/versions", schema(`"int"`), "200"})
	disabled := failure(42205, "sluice.http.read.only")
	c.broker(t, func(o *Options) { o.ReadOnly = true }).run(
		step{"POST /subjects/s/versions", schema(`"int"`), `200 …"id":1,`},
		step{"POST /subjects/s/versions", schema(`"long"`), disabled},
		step{"DELETE /subjects/s", "", disabled},
		step{"PUT /config", `{"compatibility":"NONE"}`, disabled},
		step{"PUT /mode/s", `{"mode":"READONLY"}`, disabled},
	)
}

func TestImportCannotRebindByGUID(t *testing.T) {
	c := newController(t, feature.Level6)
	b := c.broker(t)
	b.run(step{"POST /subjects/s/versions", schema(`"int"`), "200"}, step{"PUT /mode?force=true", `{"mode":"IMPORT"}`, "200"})
	live, purged := c.image.Schemas().ByID("", 1).GUID, meta.SchemaGUID{1}
	c.must(t, meta.ChangeSchemas{Epoch: c.image.Schemas().Epoch(), Schemas: []meta.Schema{{ID: 2, GUID: purged, Type: "AVRO", Purged: true}}})
	b.run(
		step{"POST /subjects/t/versions", schema(`"long"`, `"id":2,"guid":"`+purged.String()+`"`), failure(42205, "bound to another schema")},
		step{"POST /subjects/t/versions", schema(`"long"`, `"id":3,"guid":"`+live.String()+`"`), "200"},
	)
	if c.image.Schemas().ByID("", 3).GUID == live {
		t.Error("two schemas have one GUID")
	}
}
