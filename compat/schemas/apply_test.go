package schemas

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/sluicelog/sluice/compat/internal/site"
)

func TestSchemasInApplyAndExport(t *testing.T) {
	t.Parallel()
	s, dir := site.StartWithRegistry(t, 3, fewShards...), t.TempDir()
	s.Healthy()
	write := func(name, text string) string {
		s.Must(os.WriteFile(filepath.Join(dir, name), []byte(text), 0o600))
		return filepath.Join(dir, name)
	}
	order := func(extra string) string {
		return `  - {subject: orders-value, type: avro, schema: '{"type":"record","name":"Order","fields":[{"name":"id","type":"long"}` + extra + "]}'}\n"
	}
	write("money.proto", `syntax = "proto3"; message Money { int64 cents = 1; }`)
	write("invoice.proto", `syntax = "proto3"; import "money.proto"; message Invoice { Money total = 1; }`)
	s.Sluice("schema register gone " + write("gone.avsc", `"int"`))
	s.Sluice("schema delete gone --yes")
	declared := write("cluster.yaml", "topics: [{name: orders, partitions: 1, replicas: 1}]\nschemas:\n"+order("")+order(`,{"name":"note","type":"string","default":""}`)+
		"  - {subject: money, file: money.proto}\n  - {subject: invoice, file: invoice.proto, references: money.proto=money, compatibility: full}\n")

	s.Expect(0, `create +schema +orders-value`, "apply --dry-run -f "+declared)
	s.Expect(0, `^\[\]`, "schema list -o json")
	s.Sluice("apply -f " + declared)
	s.Expect(0, `^\[\]`, "apply -o json -f "+declared)
	s.Expect(0, `invoice +1 +5 +PROTOBUF\nmoney +1 +4 +PROTOBUF\norders-value +2 +3 +AVRO`, "schema list")

	for text, want := range map[string]string{ // the exit status and the message
		order(`,{"name":"due","type":"int"}`):                           "4 the schema is incompatible.*due",
		order(`,{"name":"due","type":"nothing"}`):                       "2 .*nothing",
		"  - {subject: a, file: absent.avsc}":                           "2 .*absent.avsc",
		"  - {subject: a, schema: x}":                                   "2 type must be",
		"  - {subject: a, file: gone.avsc, id: 2}":                      "4 id 2 belongs to another schema",
		"  - {subject: money, file: money.proto, id: 9}":                "4 .*with id 4, not 9",
		"  - {subject: money, file: gone.avsc, id: 9, version: 1}":      "4 money version 1 exists",
		"  - {subject: a, file: invoice.proto, references: money@zero}": "2 invalid reference",
	} {
		bad := "apply -f " + write("bad.yaml", "topics: [{name: never}]\nschemas:\n"+text)
		s.Expect(int(want[0]-'0'), "line 3: "+want[2:], bad)
	}
	s.Expect(3, "", "topic describe never")

	exported := s.Sluice("export")
	file := write("export.yaml", exported)
	s.Expect(0, `^\[\]`, "apply -o json -f "+file)
	other := site.StartWithRegistry(t, 1, append([]string{"sluice.apply.file=" + file}, fewShards...)...)
	if copied := other.Sluice("export"); copied != exported {
		t.Errorf("the cluster that started with the file has:\n%s\nwant:\n%s", copied, exported)
	}
	other.Expect(0, `^6\n$`, "schema register orders-value --compatibility NONE -q -o name "+write("next.avsc", `"long"`))
}
