package schemas

import (
	"encoding/binary"
	"fmt"
	"io"
	"net/http"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/sr"

	"github.com/sluicelog/sluice/compat/rigs/bubble"
	"github.com/sluicelog/sluice/compat/rigs/process"
	"github.com/sluicelog/sluice/compat/rigs/site"
)

// TestProgramsGetNoGuess writes 8-byte integers, which start like schema id 1, to topics without a schema.
func TestProgramsGetNoGuess(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		s := site.StartWithRegistry(t, 1, "offsets.topic.num.partitions=1", "share.coordinator.state.topic.num.partitions=1")
		register(s, registryOf(s), "users-key", sr.Schema{Schema: `"long"`})
		s.Sluice("queue create jobs -p 1")
		const decodable = "\x00\x00\x00\x00\x01\x80\x80\x01" // 8192 for the schema
		values := []string{decodable}
		for n := uint64(17_000_000); n < 33_000_000; n += 800_021 {
			values = append(values, string(binary.BigEndian.AppendUint64(nil, n)))
		}
		var lines []string
		for _, v := range values {
			lines = append(lines, fmt.Sprintf("%x", v))
		}
		s.Sluice(`produce jobs -k k -f %v{hex}\n`, lines...)
		for _, line := range []string{"consume jobs -n 1", "get jobs k --history", "message jobs/0@0", "view test jobs offset=0"} {
			if r := s.Try(line + " -f %v"); !strings.Contains(r.Stdout, decodable) || strings.Count(r.Stderr, "--decode") != 1 {
				t.Errorf("%s: %+v", line, r)
			}
		}
		prints(s, "consume jobs -n 1 --decode", "8192\n")

		received := make(chan string, 5*len(values))
		service := process.NewServer(t, http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
			body, _ := io.ReadAll(r.Body) // A short body fails the comparison.
			received <- string(body)
		}))
		service.Start()
		s.Expect(0, fmt.Sprint("accepted ", len(values)), "queue work jobs --until-empty --post "+service.URL)
		for _, want := range values {
			if got := <-received; got != want {
				t.Errorf("the job %q arrived as %q", want, got)
			}
		}

		// Each way to declare a schema for values leaves the keys alone.
		s.Sluice("queue create own -p 1")
		s.Sluice("topic create eu -p 1")
		s.Sluice("topic create named -p 1 -c confluent.value.schema.validation=true " +
			"-c confluent.value.subject.name.strategy=io.confluent.kafka.serializers.subject.RecordNameStrategy")
		register(s, registryOf(s), "own-value", sr.Schema{Schema: `"long"`})
		register(s, registryOf(s), ":.eu:eu-value", sr.Schema{Schema: `"long"`})
		named := register(s, registryOf(s), "N", sr.Schema{Schema: `{"type":"record","name":"N","fields":[]}`})
		for topic, value := range map[string]string{"own": lines[0], "dlq.own": lines[0], "eu": lines[0], "named": fmt.Sprintf("00%08x", named)} {
			s.Sluice(`produce -f %k{hex}:%v{hex}\n `+topic, lines[0]+":"+value)
		}
		s.Sluice("topic create own.view -c view.source=own -c view.filter=offset=0")
		s.Sluice("topic create named.view -c view.source=named -c view.filter=offset=0")
		for topic, want := range map[string]string{"own": "8192", "own.view": "8192", "dlq.own": "8192", "eu": "8192", "named": "{}", "named.view": "{}"} {
			prints(s, "consume -e -f %k=%v "+topic, decodable+"="+want)
		}
	})
}

func TestFiltersThatCannotWorkAreReported(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		s := site.StartWithRegistry(t, 1, fewShards...)
		s.Sluice("topic create orders -p 1")
		register(s, registryOf(s), "orders-value", sr.Schema{Schema: orderAvro})
		s.Sluice("produce orders --value-schema latest", `{"id":5}`)
		for _, line := range []string{
			"topic create five -c view.source=orders -c view.filter=json('$.id')=5", "view test orders json('$.id')=5",
			"config set group orders share.filter=schema_json('$.id')=5",
		} {
			s.Expect(0, `warning: subject orders-value has the type AVRO.*field\(`, line)
		}
		if r := s.Try("apply -f -", `views: [{name: six, source: orders, filter: "json('$.id') = 6"}]`); r.Status != 0 || !strings.Contains(r.Stderr, "use field(") {
			t.Errorf("apply: %+v", r)
		}
		s.Expect(0, "would be rejected.*confluent.value.schema.validation=true", "view test orders field('$.id')=5")
		s.Sluice("topic alter orders -c confluent.value.schema.validation=true")
		s.Expect(0, "would be rejected.*does not exist", "view test orders field('$.di')=5")
		if r := s.Try("view test orders field('$.id')=5"); strings.Contains(r.Stderr, "warning") {
			t.Errorf("a filter that works: %+v", r)
		}
	})
}
