package schemas

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/sluicelog/sluice/compat/rigs/bubble"
	"github.com/sluicelog/sluice/compat/rigs/site"
)

func TestSchemasInApplyAndExport(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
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
	})
}

func TestApplyAddsAFieldAndItsFiltersAtOnce(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		s, file := site.StartWithRegistry(t, 1, fewShards...), filepath.Join(t.TempDir(), "cluster.yaml")
		declare := func(fields, group, views string) string {
			s.Must(os.WriteFile(file, []byte("queues: [{name: jobs, config: {confluent.value.schema.validation: true}"+group+"}]\n"+views+
				`schemas: [{subject: jobs-value, type: avro, schema: '{"type":"record","name":"Job","fields":[`+fields+"]}'}]\n"), 0o600))
			return "apply -o json -f " + file
		}
		const id, filter = `{"name":"id","type":"long"}`, `"field('$.note') = 'x'"`
		const group, views = ", group_config: {share.filter: " + filter + "}", "views: [{name: noted, source: jobs, filter: " + filter + "}]\n"
		s.Sluice(declare(id, "", ""))
		s.Expect(1, "nothing was changed.*does not exist", declare(id, group, views))
		both := declare(id+`,{"name":"note","type":"string","default":""}`, group, views)
		s.Sluice(both)
		s.Expect(0, `^\[\]`, both)
	})
}

func TestApplyRaisesTheLimitOfDeadLetters(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		s := site.StartWithRegistry(t, 1, fewShards...)
		for _, step := range [][2]string{
			{"", "1114124"},
			{", config: {max.message.bytes: 5000000}", "5065536"},
			{", config: {max.message.bytes: 2000000}", "5065536"},
			{", config: {max.message.bytes: 6000000}, dead_letter_config: {max.message.bytes: 3000000}", "3000000"},
		} {
			s.Sluice("apply -f -", "queues: [{name: jobs"+step[0]+"}]")
			s.Expect(0, `dead_letter_config:\s+max.message.bytes: "`+step[1], "export --only queues")
		}
	})
}
