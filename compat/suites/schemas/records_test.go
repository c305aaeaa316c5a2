package schemas

import (
	"encoding/hex"
	"fmt"
	"io"
	"regexp"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/sr"

	"github.com/sluicelog/sluice/compat/rigs/bubble"
	"github.com/sluicelog/sluice/compat/rigs/process"
	"github.com/sluicelog/sluice/compat/rigs/site"
)

const (
	orderAvro  = `{"type":"record","name":"Order","fields":[{"name":"id","type":"long"},{"name":"note","type":"string","default":""}]}`
	orderProto = `syntax = "proto3"; message First { string name = 1; } message Order { int32 id = 1; }`
)

// prints requires the exact output of a command that succeeds.
func prints(s *site.Site, line, want string) site.Result {
	s.T.Helper()
	r := s.Try(line)
	if r.Err() != nil || r.Stdout != want {
		s.T.Errorf("%s: got %q (%v), want %q", line, r.Stdout, r.Err(), want)
	}
	return r
}

func TestProduceAndConsumeJSON(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		s := site.StartWithRegistry(t, 3, fewShards...)
		s.Healthy()
		for _, topic := range []string{"avro", "proto", "json", "copy", "binary"} {
			s.Sluice("topic create -p 1 " + topic)
		}
		avro := site.JSON[struct{ GUID string }](s, "schema register avro-value "+schemaFile(s, "order.avsc", orderAvro))
		s.Sluice("schema register avro-key " + schemaFile(s, "key.avsc", `"string"`))
		s.Sluice("schema register proto-value " + schemaFile(s, "order.proto", orderProto))
		s.Sluice("schema register json-value " + schemaFile(s, "order.json", `{"type":"object","required":["id"]}`))

		s.Sluice(`produce avro -K| --key-schema latest --value-schema 1 -Z`, `"a"|{"id":5}`, `"b"|`)
		s.Sluice("produce proto -k k --value-schema latest --value-message Order", `{"id":5}`)
		s.Sluice("produce json --value-schema id:4", `{"id": 5}`)
		prints(s, `consume avro -e -f %k{hex}=%v{hex}\n`, "00000000020261=00000000010a00\n00000000020262=\n")
		prints(s, `consume avro -e -Z -f %k=%v\n`, `"a"={"id":5,"note":""}`+"\n"+`"b"=NULL`+"\n")
		prints(s, "consume proto -e --raw", "\x00\x00\x00\x00\x03\x02\x02\x08\x05\n")
		for _, line := range []string{"get proto k", "message proto/0@0", "consume json -e", "view test proto field('$.id')=5"} {
			prints(s, line, `{"id":5}`+"\n")
		}

		r := s.Try("produce avro --value-schema latest", `{"id":6}`, `{"id":"seven"}`, `{"id":8}`)
		if r.Err() == nil || !regexp.MustCompile(`(?s)sent 1 record.*record 2 and those after.*\$\.id`).MatchString(r.Stderr) {
			t.Errorf("a bad record: %v: %s", r.Err(), r.Stderr)
		}
		s.Expect(3, "copy-value", "produce copy --value-schema latest")
		s.Expect(2, "only Protobuf", "produce avro --value-schema latest --value-message Order")

		// A format with encodings copies the stored bytes.
		const exact = ` -f %k{hex}:%v{hex}\n`
		stored := s.Sluice("consume proto -e" + exact)
		s.Sluice("produce copy"+exact, strings.TrimSpace(stored))
		prints(s, "consume copy -e"+exact, stored)

		writeSavedRecordsBack(s)

		guid := "01" + strings.ReplaceAll(avro.GUID, "-", "")
		unknown := []string{"000000006378", "01" + strings.Repeat("78", 20), "0000000063" + hex.EncodeToString([]byte("{}"))}
		s.Sluice(`produce binary -f %v{hex}\n`, append([]string{guid + "0200"}, unknown...)...)
		s.Sluice(`produce binary -f %H{1}%h{%k=%v{hex}:}%v{hex}\n`, "__value_schema_id="+guid+":0400", "__value_schema_id=00000000030202:0803")
		want := `{"id":1,"note":""}` + "\n\x00\x00\x00\x00cx\n\x01" + strings.Repeat("x", 20) + "\n\x00\x00\x00\x00c{}\n" + `{"id":2,"note":""}` + "\n" + `{"id":3}` + "\n"
		if r := prints(s, "consume binary -e", want); strings.Contains(r.Stderr, "undecodable") {
			t.Errorf("a warning about bytes that only look like a schema id: %s", r.Stderr)
		}
	})
}

// writeSavedRecordsBack takes the topics of TestProduceAndConsumeJSON. Decoded records must not pass for stored ones.
func writeSavedRecordsBack(s *site.Site) {
	says := func(status int, want, line, input string) {
		s.T.Helper()
		if r := s.Try(line, input); r.Status != status || !strings.Contains(r.Stderr, want) {
			s.T.Errorf("%s: got %+v, want status %d and %q", line, r, status, want)
		}
	}
	const exact = ` -f %k{hex}:%v{hex}\n`
	stored := s.Sluice("consume proto -e" + exact)
	raw := s.Sluice("consume proto -e -J --raw")
	decoded := s.Sluice("consume proto -e -J")

	s.Sluice("topic create -p 1 saved")
	s.Sluice("produce saved -J", raw)
	prints(s, "consume saved -e"+exact, stored)

	says(1, "line 1: the value was decoded", "produce -J", decoded)
	says(1, "line 1: the key was decoded", "produce -J --value-schema latest", s.Sluice("consume avro -e -J"))
	says(0, "subject proto-value has a schema", "produce saved -J", strings.Replace(decoded, `,"value_decoded":true`, "", 1))
	s.Sluice("produce -J --value-schema latest --value-message Order", decoded)
	prints(s, "consume proto -e"+exact, stored+stored)

	s.Sluice("topic create -p 1 checked -c confluent.value.schema.validation=true")
	s.Sluice("schema register checked-value " + schemaFile(s, "order.proto", orderProto))
	says(1, "line 2: produce to checked", "produce checked -J", raw+`{"value":"plain"}`+"\n"+raw)
	prints(s, "consume checked -e"+exact, stored)
}

func TestConsumeWithoutRegistry(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		s := site.Start(t, 1, fewShards...)
		s.Sluice("topic create -p 1 t")
		s.Sluice(`produce t -f %v{hex}\n`, "00000000017b7d")
		if r := prints(s, "consume t -e", "\x00\x00\x00\x00\x01{}\n"); r.Stderr != "" {
			t.Errorf("got %q on standard error", r.Stderr)
		}
		s.Expect(3, "no broker serves a schema registry", "produce t --value-schema latest")
	})
}

func TestProduceOverHTTP(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		s := site.StartWithRegistry(t, 3, fewShards...)
		s.Healthy()
		s.Sluice("topic create orders -p 2 -c confluent.value.schema.validation=true")
		id := register(s, registryOf(s), "orders-value", sr.Schema{Schema: orderAvro})
		post := func(query, body string) string {
			resp, err := process.HTTPClient(nil).Post("http://"+s.Brokers[1].HTTP()+"/api/v1/topics/orders/records"+query, "application/json", strings.NewReader(body))
			s.Must(err)
			defer resp.Body.Close()
			text, err := io.ReadAll(resp.Body)
			s.Must(err)
			return fmt.Sprint(resp.StatusCode, " ", strings.Join(strings.Fields(string(text)), " "))
		}
		const two = `{"value_schema":"latest","records":[{"key":"a","value":{"id":1},"partition":1},{"value":{"id":2},"partition":1}]}`
		s.Eventually(func() error {
			if got := post("?dry_run=true", two); got != "200 []" {
				return fmt.Errorf("dry run: %s", got)
			}
			return nil
		})
		framed := fmt.Sprintf("00%08x0600", id)
		for _, c := range []struct{ body, want string }{
			{two, `^201 .*"offset": ?0.*"offset": ?1`},
			{`{"value_schema":"latest","records":[{"value":{"id":9}},{"value":{}}]}`, `^400 .*no record was written: record 1: .*\$\.id`},
			{`{"value_schema":"latest","records":[{"value":{"id":9}},{"value":{"id":9},"partition":2}]}`, `^404 .*partition`},
			{`{"value_schema":"7","records":[{"value":{"id":9}}]}`, `^404 `},
			{`{"records":[{"key":"a"}]}`, `^400 .*tombstone`},
			{`{"records":[{"value":{"id":9}}]}`, `^400 .*must be a string`},
			{`{"records":[{"value":"x","vaule":1}]}`, `^400 .*vaule`},
			{
				`{"value_encoding":"hex","records":[{"value":"` + framed + `","partition":1},{"value":"78","partition":0}]}`,
				`^400 .*failed schema validation.*written: \[0\]; not written: \[1\]`,
			},
		} {
			if got := post("", c.body); !regexp.MustCompile(c.want).MatchString(got) {
				t.Errorf("%s: got %s, want %s", c.body, got, c.want)
			}
		}
		s.Await(`^a{"id":1,"note":""}{"id":2,"note":""}{"id":3,"note":""}$`, "consume orders -q -e -f %k%v")
	})
}
