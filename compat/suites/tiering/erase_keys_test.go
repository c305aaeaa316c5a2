package tiering

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/sluicelog/sluice/compat/rigs/bubble"
	"github.com/sluicelog/sluice/compat/rigs/site"
)

const (
	avroKey      = `{"type":"record","name":"Key","fields":[{"name":"id","type":"long"}%s]}`
	eraseAndWait = " --yes --wait --timeout 110s"
)

func startForKeys(t *testing.T, brokers int) *site.Site {
	return site.StartWithRegistry(t, brokers, "log.cleaner.backoff.ms=500", "sluice.wal.max.bytes=0")
}

func register(s *site.Site, subject, extension, text string) {
	name := filepath.Join(s.T.TempDir(), "key."+extension)
	s.Must(os.WriteFile(name, []byte(text), 0o600))
	s.Sluice("schema register " + subject + " " + name)
}

func TestAKeyMeansTheSameInEveryCommand(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		s := startForKeys(t, 3)
		for topic, versions := range map[string][]string{
			"avsc":  {fmt.Sprintf(avroKey, ""), fmt.Sprintf(avroKey, `,{"name":"region","type":"string","default":""}`)},
			"proto": {`syntax = "proto3"; message Key { int32 id = 1; }`, `syntax = "proto3"; message Key { int32 id = 1; string region = 2; }`},
			"json":  {`{"type":"object"}`, `{"type":"object","description":"a key"}`},
		} {
			s.Sluice("topic create " + topic + " -p 1" + quickErasure + "3000")
			for i, text := range versions {
				register(s, topic+"-key", topic, text)
				s.Sluice("produce "+topic+" -K| --key-schema latest", fmt.Sprint(`{"id":7}|secret`, i), `{"id":8}|stays`)
			}
			key, _, _ := strings.Cut(s.Sluice("consume "+topic+` -e -f %k\n`), "\n")
			s.Expect(0, "secret1\n$", "get "+topic+" "+key)
			s.Expect(0, "secret1\n.*secret0\n$", "get "+topic+" --history "+key)
			s.Expect(3, "no record", "get "+topic+" --raw "+key)
			s.Responds(s.Brokers[0].HTTP(), "/topics/"+topic+"/lookup?key=%7B%22id%22:7%7D", 200, "2 versions")

			if r := s.Try("produce "+topic+" -K| -Z", key+"|"); r.Status == 0 || !strings.Contains(r.Stderr, "--key-schema latest") {
				t.Errorf("a tombstone without a schema should be rejected: %+v", r)
			}
			if r := s.Try("produce "+topic+" -K| -Z --key-schema latest", key+"|"); r.Status != 0 || !strings.Contains(r.Stderr, "under another schema") {
				t.Errorf("a tombstone for one of two versions should warn: %+v", r)
			}
			s.Expect(2, "matches no schema", "topic erase "+topic+" ada --check")
			s.Expect(0, `(?s)wrote 1 tombstone.*no value of 1 key`, "topic erase "+topic+" "+key+eraseAndWait)
			s.Expect(0, "no value of 1 key", "topic erase "+topic+" --check "+key)
			if values := s.Sluice("consume " + topic + " -e"); strings.Contains(values, "secret") || strings.Count(values, "stays") != 2 {
				t.Errorf("%s has %q", topic, values)
			}
		}

		// Only the default of an added field stands for the key of the earlier version.
		s.Expect(3, "no record", `get avsc {"id":8,"region":"eu"}`)
		s.Expect(0, "wrote 2 tombstones", `topic erase avsc {"id":8,"region":""} --yes`)
	})
}

func TestErasureFindsTheSchemasOfStoredKeys(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		s := startForKeys(t, 1)
		register(s, "Key", "avsc", fmt.Sprintf(avroKey, ""))
		s.Sluice("topic create people -p 1" + quickErasure + "3000")
		s.Sluice("produce people -K| --key-schema id:1", `{"id":7}|secret`)
		s.Sluice("produce people -K| -H __key_schema_id=\x00\x00\x00\x00\x01", "\x0e|secret")
		s.Sluice("produce people -k plain", site.Numbers(0, 50)...) // They hide the others from a sample.
		s.Expect(0, `(?s)wrote 2 tombstones.*no value of 1 key`, `topic erase people {"id":7}`+eraseAndWait)
		s.Expect(0, `^__key_schema_id\n$`, `get people 0e --key-format hex --raw --history -f %h{%k}\n`)

		// A key that cannot be mapped is rejected, and the remedy works.
		register(s, "lists-key", "avsc", `{"type":"array","items":"long"}`)
		s.Sluice("topic create lists -p 1" + quickErasure + "3000")
		s.Sluice("produce lists -K| --key-schema latest", `[1,2]|secret`)
		for _, line := range []string{"topic erase lists [1,2] --yes", "topic erase lists [1,2] --check", "get lists [1,2]"} {
			s.Expect(2, "in different ways.*--key-format hex", line)
		}
		record, _, _ := strings.Cut(s.Sluice(`consume lists -e -f %t/%p@%o|%k\n`), "|")
		stored := s.Sluice("message " + record + ` -f %k{hex}\n`)
		s.Expect(0, `(?s)wrote 1 tombstone.*no value`, "topic erase lists --key-format hex "+stored+eraseAndWait)
	})
}

func TestErasureCoversARenamedField(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		s := startForKeys(t, 1)
		for topic, versions := range map[string][2]string{
			"avsc":  {fmt.Sprintf(avroKey, ""), `{"type":"record","name":"Key","fields":[{"name":"user","aliases":["id"],"type":"long"}]}`},
			"proto": {`syntax = "proto3"; message Key { int32 id = 1; }`, `syntax = "proto3"; message Key { int32 user = 1; }`},
		} {
			s.Sluice("topic create " + topic + " -p 1" + quickErasure + "3000")
			for i, field := range []string{"id", "user"} {
				register(s, topic+"-key", topic, versions[i])
				s.Sluice("produce "+topic+" -K| --key-schema latest", `{"`+field+`":7}|secret`, `{"`+field+`":8}|secret`, `{"`+field+`":9}|stays`)
			}
			s.Expect(0, `(?s)wrote 4 tombstones.*no value`, "topic erase "+topic+` {"id":7} {"user":8}`+eraseAndWait)
			if values := s.Sluice("consume " + topic + " -e"); strings.Contains(values, "secret") || strings.Count(values, "stays") != 2 {
				t.Errorf("%s has %q", topic, values)
			}
		}
	})
}

func TestErasureRejectsAnAmbiguousKey(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		s := startForKeys(t, 1)
		for _, topic := range []string{"avro", "proto", "names", "spaced"} {
			s.Sluice("topic create " + topic + " -p 1" + quickErasure + "3000")
		}

		for i, name := range []string{"Customer", "Order"} {
			register(s, name, "avsc", strings.Replace(fmt.Sprintf(avroKey, ""), "Key", name, 1))
			s.Sluice(fmt.Sprint("produce avro -K| --key-schema id:", i+1), `{"id":7}|secret`, fmt.Sprintf(`{"id":%d}|secret`, i+1))
		}
		register(s, "proto-key", "proto", `syntax = "proto3"; message Customer { int32 id = 1; } message Order { int32 id = 1; }`)
		for i, name := range []string{"Customer", "Order"} {
			s.Sluice("produce proto -K| --key-schema latest --key-message "+name, `{"id":7}|secret`, fmt.Sprintf(`{"id":%d}|secret`, i+1))
		}
		for _, topic := range []string{"avro", "proto"} {
			s.Expect(2, "nothing was written.*Customer.*Order.*--key-format hex", "topic erase "+topic+` {"id":7} --yes`)
			s.Expect(0, "wrote 1 tombstone", "topic erase "+topic+` {"id":1} --yes`)
		}

		register(s, "names-key", "avsc", `"string"`)
		s.Sluice("produce names -K| --key-schema latest", `"ada"|secret`)
		s.Sluice("produce names -K|", "stray|value")
		s.Expect(2, "with its quotes", "topic erase names ada --check")
		s.Expect(0, "wrote 2 tombstones", `topic erase names "ada" stray --yes`)

		register(s, "spaced-key", "json", `{"type":"object"}`)
		s.Sluice(`produce spaced -f %k{hex}:%v\n`, fmt.Sprintf("0000000005%x:secret", `{"id": 7}`))
		s.Expect(2, "white space", `get spaced {"id":7}`)
		s.Expect(1, "never: no tombstone", `topic erase spaced {"id":7} --check`)
		s.Expect(0, `(?s)wrote 1 tombstone.*no value`, `topic erase spaced {"id":7}`+eraseAndWait)
		if values := s.Sluice("consume spaced -e"); strings.Contains(values, "secret") {
			t.Errorf("the topic has %q", values)
		}
	})
}

func TestAPlainKeyAmongKeysWithASchema(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		s := startForKeys(t, 1)
		s.Sluice("topic create people -p 1" + quickErasure + "600000")
		register(s, "people-key", "avsc", fmt.Sprintf(avroKey, ""))
		s.Sluice("produce people -K|", `{"id":7}|stray`, `{"id":8}|plain`)
		s.Sluice("produce people -K| --key-schema latest", slices.Repeat([]string{`{"id":7}|stays`}, 25)...) // They fill a sample.
		s.Sluice("produce people -K| -Z", `{"id":7}|`)
		s.Expect(0, "deleted|tombstone", `get people --raw {"id":7}`)

		s.Sluice(`produce people -f %k{hex}:%v\n`, "00000003e80e:unknown")
		s.Expect(0, "plain\n", `get people {"id":8}`)
		s.Expect(2, "cannot be read", `get people {"id":9}`)
	})
}

func TestErasureOfPlainKeys(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		s := site.Start(t, 1, "log.cleaner.backoff.ms=500", "sluice.wal.max.bytes=0")
		s.Sluice("topic create people -p 1" + quickErasure + "3000 -c delete.retention.ms=1000")
		s.Sluice("produce people -K|", `{"id":7}|secret`, "42|secret", "ada|secret", "bob |secret")
		erase := func(args ...string) site.Result {
			return s.Exec("", append([]string{"topic", "erase", "people", "--yes", "-b", s.Servers()}, args...)...)
		}
		for _, mode := range []string{"--check", "--wait"} {
			if r := erase(mode, "42", "ada\r"); r.Status != 2 || !strings.Contains(r.Stderr, "white space") {
				t.Errorf("a key from a CRLF file: %+v", r)
			}
		}
		s.Expect(0, "^secret\n$", "get people 42")
		s.Expect(0, "^secret\n$", `get people {"id":7}`)
		s.Must(erase("--wait", "bob ").Err())
		s.Expect(0, `(?s)no record in topic people for 1 of 3 keys, such as "eve".*wrote 2 tombstones`, `topic erase people {"id":7} eve ada`+eraseAndWait)
		time.Sleep(10 * time.Second) // The tombstones expire.
		s.Expect(0, "for 2 of 2 keys", `topic erase people {"id":7} ada --check`)

		// Without a registry, only a key that may be the text of this binary one is rejected.
		s.Sluice(`produce people -f %k{hex}:%v\n`, "00000000010e:secret")
		s.Expect(0, "wrote 1 tombstone", "topic erase people 42 --yes")
		s.Expect(2, "no broker serves a schema registry", `topic erase people {"id":7} --check`)
	})
}
