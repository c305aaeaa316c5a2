package tiering

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/sluicelog/sluice/compat/rigs/bubble"
	"github.com/sluicelog/sluice/compat/rigs/site"
)

func TestErasureComparesJSONKeysByValue(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		s := startForKeys(t, 3)
		register(s, "people-key", "json", `{"type":"object","required":["id"]}`)
		s.Sluice("topic create people -p 2" + quickErasure + "3000")
		stored := fmt.Sprintf("0000000001%x", `{"\u0069d":9007199254740993.0}`)
		s.Sluice(`produce people -f %k{hex}:%v\n -p 0`, stored+":secret")
		s.Sluice(`produce people -f %k{hex}:%v\n -p 1`, fmt.Sprintf("0000000001%x:secret", `{"id":90071992547409930e-1}`))
		s.Sluice("produce people -K| --key-schema latest", `{"id":8}|stays`)

		const erase = `topic erase people {"id":9007199254740993}`
		s.Expect(2, "matches no schema", "topic erase people 7 --check")
		s.Expect(0, "no value", `topic erase people {"id":9007199254740992} --check`)
		s.Expect(1, "never: no tombstone", erase+" --check")
		s.Expect(0, `(?s)wrote 2 tombstones.*no value`, erase+eraseAndWait)
		if values := s.Sluice("consume people -e"); strings.TrimSpace(values) != "stays" {
			t.Errorf("the topic has %q", values)
		}
		s.Expect(0, "no value", erase+eraseAndWait)
		s.Expect(0, "stays", `get people {"id":8}`)
	})
}

func TestErasureComparesOnlyJSONKeysWithAHeaderByValue(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		s := startForKeys(t, 1)
		client := s.Connect()
		produce := func(topic string, schema byte, key, value string) {
			header := kgo.RecordHeader{Key: "__key_schema_id", Value: []byte{0, 0, 0, 0, schema}}
			record := &kgo.Record{Topic: topic, Key: []byte(key), Value: []byte(value), Headers: []kgo.RecordHeader{header}}
			s.Must(client.ProduceSync(t.Context(), record).FirstErr())
		}
		register(s, "people-key", "json", `{"type":"object"}`)
		register(s, "pairs-key", "avsc", `{"type":"record","name":"Pair","fields":[{"name":"a","type":"int"},{"name":"b","type":"int"}]}`)
		s.Sluice("topic create people pairs -p 1" + quickErasure + "3000")

		produce("people", 1, `{"id": 7.0}`, "secret")
		s.Expect(0, "wrote 1 tombstone", `topic erase people {"id":7} --yes`)
		s.Expect(0, "__key_schema_id", "consume people --offset -1 -n 1 -f %h")
		s.Expect(0, "no value", `topic erase people {"id":7}`+eraseAndWait)

		// In Avro, the two keys are the JSON number 2 with white space before and after it.
		produce("pairs", 2, "\n2", "secret")
		produce("pairs", 2, "2\n", "stays")
		s.Expect(0, `(?s)wrote 1 tombstone.*no value`, `topic erase pairs {"a":5,"b":25}`+eraseAndWait)
		s.Expect(0, "stays", "consume pairs -e")
	})
}

const eraseMueller = `topic erase people {"name":"müller"}`

// startWithSpellings starts a tiered topic with two spellings of a key, which is neither's text.
func startWithSpellings(t *testing.T, topicOptions string) *rig {
	dir := t.TempDir()
	settings := []string{"sluice.remote.url=file://" + dir, "sluice.remote.delete.delay.ms=20000", "log.cleaner.backoff.ms=500", "sluice.wal.max.bytes=0"}
	r := &rig{site.StartWithRegistry(t, 3, slices.Concat(fast, settings)...), dir}
	register(r.Site, "people-key", "json", `{"type":"object"}`)
	r.Sluice("topic create people" + topicOptions)
	for _, spelling := range []string{`{"name":"m\u00fcller"}`, `{ "name": "müller" }`} {
		r.Sluice(`produce people --compression=none -f %k{hex}:%v\n`, fmt.Sprintf("0000000001%x:secret", spelling))
	}
	return r
}

func (r *rig) awaitOnlyInBucket(text string) {
	r.T.Helper()
	r.Poll("the values to be only in the bucket", func() bool {
		files := r.filesWith(text)
		return len(files) > 0 && !slices.ContainsFunc(files, func(file string) bool { return !strings.HasPrefix(file, r.dir) })
	})
}

func TestErasureFindsEvictedSpellings(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		r := startWithSpellings(t, " -p 1 -c remote.storage.enable=true -c local.retention.ms=1000")
		r.Sluice("produce people -k plain", site.Numbers(0, 25)...) // They hide the schema from a sample.
		r.awaitOnlyInBucket("secret")

		r.Expect(1, " 0 +bucket ", eraseMueller+" --check")
		r.Expect(0, "no value", `topic erase people {"name":"muller"} --check`)
	})
}

// Compaction has removed the values from the disks, and a new command knows none of their spellings.
func TestErasureAwaitsSpellingsThatOnlyTheBackupHas(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		r := startWithSpellings(t, tieredErasure)
		r.Sluice("produce people -K| --key-schema latest", `{"name":"ada"}|stays`)
		r.awaitUploadedTo("people", 3)
		r.Expect(0, "wrote 2 tombstones", eraseMueller+" --yes")
		r.awaitOnlyInBucket("secret")

		r.Expect(1, " 0 +bucket ", eraseMueller+" --check")
		r.Expect(0, "(?s)needs no tombstone.*no value", eraseMueller+eraseAndWait)
		if left := r.filesWith("secret"); len(left) > 0 {
			t.Errorf("the check passed, but values are in %v", left)
		}
		r.Expect(0, "stays", "consume people -e")
	})
}

func TestErasureOfTheLastKeyOfATypeCanBeRepeated(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		s := startForKeys(t, 1)
		register(s, "Anything-value", "json", `{"title":"Anything-value"}`)
		id := 1
		for _, c := range []struct{ topic, prefix string }{{"byRecord", ""}, {"byTopic", "byTopic-"}} {
			s.Sluice("topic create " + c.topic + " -p 1" + quickErasure + "3000 -c delete.retention.ms=1000")
			for _, field := range []string{"customer", "order"} {
				title := c.topic + "." + field
				register(s, c.prefix+title, "json", fmt.Sprintf(`{"title":%q,"type":"object","properties":{%q:{"type":"integer"}},"required":[%[2]q]}`, title, field))
				id++
				s.Sluice(fmt.Sprintf("produce %s -K| --key-schema id:%d", c.topic, id), fmt.Sprintf(`{%q:7}|value`, field))
			}

			erase := "topic erase " + c.topic
			s.Expect(0, `(?s)wrote 1 tombstone.*no value`, erase+` {"customer":7}`+eraseAndWait)
			s.Sluice("produce "+c.topic+" -K| --key-schema id:"+fmt.Sprint(id), slices.Repeat([]string{`{"order":8}|value`}, 25)...)
			s.Poll("the tombstone to expire", func() bool { return !strings.Contains(s.Sluice("consume "+c.topic+` -e -f %k\n`), "customer") })
			s.Expect(0, "(?s)found no record.*no value", erase+` {"customer":7}`+eraseAndWait)
			s.Expect(0, "no value", erase+` {"customer":7} --check`)
			s.Expect(2, "matches no schema", erase+" 7 --check")
		}
	})
}

func TestAnotherRecordNameDoesNotVouchForAMistypedKey(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		s := startForKeys(t, 1)
		register(s, "Person", "json", `{"title":"Person","type":"object","properties":{"id":{"type":"integer"}},"required":["id"]}`)
		register(s, "Open", "json", `{"title":"Open"}`)
		register(s, "Invoice", "json", `{"title":"Invoice","type":"object","properties":{"id":{"type":"string"}}}`)
		s.Sluice("topic create people -p 1" + quickErasure + "3000")
		s.Sluice("produce people -K| --key-schema id:1", `{"id":7}|secret`)

		for _, mistyped := range []string{`{"id":"7"}`, `{"ID":7}`, `{}`, `7`} {
			s.Expect(2, "matches no schema", "topic erase people "+mistyped+eraseAndWait)
			s.Expect(2, "matches no schema", "topic erase people "+mistyped+" --check")
		}
		s.Expect(0, `(?s)wrote 1 tombstone.*no value`, `topic erase people {"id":7}`+eraseAndWait)
	})
}

func TestErasureOfTheLastKeyOfAVersionCanBeRepeated(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		s := startForKeys(t, 1)
		const proto = `syntax = "proto3"; package p; message Key { int32 id = 1; %s }`
		const closed = `{"title":"JSONKey","type":"object","properties":{"id":{"type":"integer"}%s},"additionalProperties":false}`
		for i, c := range []struct{ topic, prefix, name, first, second, value string }{
			{
				topic: "avsc", name: "Key", first: fmt.Sprintf(avroKey, ""),
				second: fmt.Sprintf(avroKey, `,{"name":"region","type":"string","default":""}`),
				value:  `{"type":"record","name":"Value","fields":[{"name":"person","type":"long"}]}`,
			},
			{
				topic: "proto", prefix: "proto-", name: "p.Key", first: fmt.Sprintf(proto, ""),
				second: fmt.Sprintf(proto, "string region = 2;"),
				value:  `syntax = "proto3"; message Value { int32 person = 1; }`,
			},
			{
				topic: "json", prefix: "json-", name: "JSONKey", first: fmt.Sprintf(closed, ""),
				second: fmt.Sprintf(closed, `,"region":{"type":"string"}`),
				value:  `{"title":"Value","type":"object"}`,
			},
		} {
			register(s, c.prefix+c.name, c.topic, c.first)
			register(s, c.prefix+c.name, c.topic, c.second)
			register(s, c.prefix+"Value", c.topic, c.value)
			s.Sluice("topic create " + c.topic + " -p 1" + quickErasure + "3000 -c delete.retention.ms=1000")
			produce := "produce " + c.topic + " -K| --key-schema id:"
			s.Sluice(fmt.Sprint(produce, 3*i+2), `{"id":7,"region":"eu"}|secret`)

			erase := "topic erase " + c.topic
			s.Expect(0, `(?s)wrote 1 tombstone.*no value`, erase+` {"id":7,"region":"eu"}`+eraseAndWait)
			s.Sluice(fmt.Sprint(produce, 3*i+1), `{"id":8}|stays`)
			s.Poll("the tombstone to expire", func() bool { return !strings.Contains(s.Sluice("consume "+c.topic+` -e -f %k\n`), "eu") })
			s.Expect(0, "(?s)found no record.*no value", erase+` {"id":7,"region":"eu"}`+eraseAndWait)
			s.Expect(0, "no value", erase+` {"id":7,"region":"eu"} --check`)
			s.Expect(2, "matches no schema", erase+` {"person":8} --check`) // The value's type must not vouch for it.
		}
	})
}

func TestErasureSkipsAnExcludedTopic(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		old := start(t, 1, keepObjects, tieredByDefault)
		old.Sluice("topic create people orders -p 1")
		old.Sluice("produce orders -K:", "42:order")
		old.Sluice("produce people -K:", "ada:stays")
		old.awaitPlan(map[string]int64{"people-0": 1, "orders-0": 1})
		old.killAll()

		r := startOn(t, 1, old.dir, keepObjects)
		r.Sluice("cluster restore --yes --exclude-topic orders")
		r.Await("no value", "topic erase people 42 --check")

		r.Sluice("topic create orders -p 1")
		r.Expect(1, "prune --topic-id=.*an earlier orders", "topic erase orders 42 --check")
	})
}
