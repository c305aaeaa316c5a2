package schemas

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/sr"

	"github.com/sluicelog/sluice/compat/rigs/bubble"
	"github.com/sluicelog/sluice/compat/rigs/site"
)

func schemaFile(s *site.Site, name, text string) string {
	s.T.Helper()
	path := filepath.Join(s.T.TempDir(), name)
	s.Must(os.WriteFile(path, []byte(text), 0o600))
	return path
}

func TestSchemaCommandsOnBinary(t *testing.T) {
	t.Parallel()
	s := site.StartWithRegistry(t, 3, fewShards...)
	s.Healthy()
	order := func(extra string) string {
		return schemaFile(s, "order.avsc", "\ufeff"+`{"type":"record","name":"Order",`+"\r\n"+`"fields":[{"name":"id","type":"long"}`+extra+`]}`)
	}
	s.Expect(0, `^1\n$`, "schema register orders-value -q -o name "+order(""))
	required := order(`,{"name":"note","type":"string"}`)
	s.Expect(4, `note.*default`, "schema check orders-value "+required)
	s.Expect(4, `note.*default`, "schema register orders-value "+required)
	optional := order(`,{"name":"note","type":"string","default":""}`)
	s.Sluice("schema check orders-value " + optional)
	s.Brokers[0].Kill()
	s.Await(`^2\n$`, "schema register orders-value -q -o name "+optional)
	s.Await(`orders-value +2 +2 +AVRO`, "schema list")
	s.Await(`\+\+\+ orders-value version 2(?s:.*)\n\+ +"name": "note"`, "schema diff orders-value")
	s.Expect(0, `"name": "Order"`, "schema get --id 1")
	s.Expect(3, `missing`, "schema get missing")

	s.Expect(2, "--yes", "schema delete orders-value 1")
	s.Sluice("schema delete orders-value 1 --yes")
	s.Await(`1 +1 +AVRO +true\n.*2 +2 +AVRO +false`, "schema list orders-value --deleted")
	s.Sluice("schema delete orders-value --permanent --yes")
	s.Await(`^\[\]`, "schema list --deleted -o json")
}

func TestRegisterWarnsOfUnsupportedPattern(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		s := site.StartWithRegistry(t, 1, fewShards...)
		repeat := schemaFile(s, "repeat.json", `{"pattern":"(a)\\1"}`)
		s.Expect(0, `warning: .*pattern "\(a\)`, "schema register repeat "+repeat)

		parent := schemaFile(s, "parent.json", `{"items":{"$ref":"repeat.json"}}`)
		s.Expect(0, `warning: .*pattern "\(a\)`, "schema register parent --reference repeat.json=repeat "+parent)

		ahead := schemaFile(s, "ahead.json", `{"pattern":"^(?!a)"}`)
		if out := s.Expect(0, "registered", "schema register ahead "+ahead); strings.Contains(out, "warning") {
			t.Errorf("a supported pattern got a warning:\n%s", out)
		}
	})
}

func TestSchemaRegisterWithoutValidation(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		s := site.StartWithRegistry(t, 1, fewShards...)
		file := schemaFile(s, "event.avsc", `{"type":"record","name":"Event","namespace":"com.acme.order-placed","fields":[]}`)
		if r := s.Try("schema register event " + file); r.Status == 0 || !strings.Contains(r.Stderr, "schema register --validate=false") {
			t.Errorf("got %+v", r)
		}
		s.Sluice("schema register event --validate=false " + file)
	})
}

func TestSchemaCopy(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		old, s, ctx := site.StartWithRegistry(t, 1, fewShards...), site.StartWithRegistry(t, 1, fewShards...), t.Context()
		from := " --from " + old.RegistryURLs()[0]
		for n, subject := range []string{"a/b", "a/b", "gone", ":.test:t-value"} {
			register(old, registryOf(old), subject, numbered(n))
		}
		old.Sluice("schema register money " + schemaFile(old, "money.proto", `syntax = "proto3"; message Money { int64 cents = 1; }`))
		old.Sluice("schema register invoice --compatibility FULL --reference money.proto=money " +
			schemaFile(old, "invoice.proto", `syntax = "proto3"; import "money.proto"; message Invoice { Money total = 1; }`))
		old.Sluice("schema delete a/b 1 --yes")
		old.Sluice("schema delete gone --yes")
		old.Must(registryOf(old).SetMode(ctx, sr.ModeReadOnly, "money")[0].Err)

		s.Expect(0, "would copy 6 versions, 2 soft deletes", "schema copy --dry-run"+from)
		s.Expect(0, `^\[\]`, "schema list -o json")
		s.Sluice("schema copy" + from)
		awaitEqual(s, registryOf(s), registryOf(old))
		s.Expect(0, "nothing to copy", "schema copy"+from)
		level, mode := registryOf(s).Compatibility(ctx, "invoice")[0], registryOf(s).Mode(ctx, "money")[0]
		if level.Level != sr.CompatFull || mode.Mode != sr.ModeReadOnly {
			t.Errorf("got %+v and %+v", level, mode)
		}

		// Both registries now issue the same id for different schemas.
		id := register(s, registryOf(s), "a/b", numbered(10))
		register(old, registryOf(old), "later", numbered(11))
		register(old, registryOf(old), "unaffected", numbered(12))
		s.Expect(4, fmt.Sprint("id ", id, " of later version 1 is another schema"), "schema copy"+from)
		s.Expect(3, "unaffected", "schema get unaffected")
	})
}
