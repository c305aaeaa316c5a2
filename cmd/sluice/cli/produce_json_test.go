package cli

import (
	"fmt"
	"io"
	"math/rand/v2"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

func TestProduceJSON(t *testing.T) {
	isolated(t, func(t *testing.T) { start(t).script("produce_json") })
}

// saved returns a topic's records by partition, without the topic's name.
func (f *fixture) saved(topic string) (lines []string) {
	for p := range 3 {
		out := f.ok("", words(fmt.Sprintf("consume %s -p %d -e -J --raw --read-committed", topic, p))...)
		lines = slices.AppendSeq(lines, strings.Lines(strings.ReplaceAll(out, `"topic":"`+topic+`",`, "")))
	}
	return lines
}

func TestProduceJSONKeepsEveryByte(t *testing.T) {
	isolated(t, func(t *testing.T) {
		f := start(t)
		f.ok("", words("topic create orders -p 3 -c max.message.bytes=3000000")...)
		f.ok("", words("topic create copy -p 3 -c max.message.bytes=3000000")...)

		parts := [][]byte{nil, {}, []byte("a\r\n\u202e"), {0, 0, 0, 0, 1, 0xff}}
		all := []*kgo.Record{{Value: slices.Repeat([]byte{1}, 2<<20)}}
		for i := range 64 {
			key, value, header := parts[i%4], parts[i/4%4], parts[i/16]
			all = append(all, &kgo.Record{
				Partition: int32(i % 3), Timestamp: time.UnixMilli(int64(i%5*1000 - 1)), Key: key, Value: value,
				Headers: []kgo.RecordHeader{{Key: "z", Value: header}, {Key: string(header)}, {Key: "z", Value: key}},
			})
		}
		c := f.oddClient(kgo.DefaultProduceTopic("orders"), kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.ProducerBatchMaxBytes(3<<20))
		if err := c.ProduceSync(t.Context(), all...).FirstErr(); err != nil {
			t.Fatal(err)
		}

		f.ok(f.ok("", words("consume orders -e -J --raw")...), words("produce copy -J")...)
		if got, want := f.saved("copy"), f.saved("orders"); len(want) != len(all) || !slices.Equal(got, want) {
			t.Errorf("the copy has %d records, which differ from the %d of the topic", len(got), len(want))
		}
	})
}

// Whatever line fails, the printed --lines must complete each partition in order, without a duplicate.
func TestProduceJSONContinuesExactly(t *testing.T) {
	isolated(t, func(t *testing.T) {
		f := start(t)
		f.ok("", words("topic create orders -p 3 -c cleanup.policy=compact -c max.message.bytes=2000")...)
		faults := []string{
			`,"value":"no key"}`, `,"key":"k","value":"trunc`, `e9,"key":"k","value":"v"}`,
			`,"key":"k","value":"v","timestamp_ms":99999999999999}`, `,"key":"k","value":"` + strings.Repeat("v", 3000) + `"}`,
		}

		random := rand.New(rand.NewPCG(1, 2))
		good, want := make([]string, 900), make([]string, 3)
		for i := range good {
			p := random.IntN(3)
			good[i] = fmt.Sprintf(`{"partition":%d,"key":"%d","value":"v"}`, p, i)
			want[p] += fmt.Sprintln(i)
		}
		input := slices.Clone(good)
		bad := random.Perm(len(good))[:3*len(faults)]
		for i, at := range bad {
			partition, _, _ := strings.Cut(good[at], ",")
			input[at] = partition + faults[i%len(faults)]
		}

		selection := "1-"
		slices.Sort(bad)
		for _, at := range bad {
			r := f.run(strings.Join(input, "\n"), "produce", "orders", "-J", "--lines", selection)
			if r.code == 0 || !strings.Contains(r.errOut, fmt.Sprintf("sluice: line %d: ", at+1)) {
				t.Fatalf("line %d is bad, but --lines %s gives %+v", at+1, selection, r)
			}
			if advice := regexp.MustCompile(`--lines (\S+)`).FindStringSubmatch(r.errOut); advice != nil {
				selection = advice[1]
			}
			input[at] = good[at]
		}

		f.ok(strings.Join(input, "\n"), "produce", "orders", "-J", "--lines", selection)
		for p := range want {
			if got := f.ok("", words(fmt.Sprintf(`consume orders -e -f %%k\n -p %d`, p))...); got != want[p] {
				t.Errorf("partition %d has the keys %q, want %q", p, got, want[p])
			}
		}
	})
}

func TestProduceJSONChecksAFileFirst(t *testing.T) {
	isolated(t, func(t *testing.T) {
		f := start(t)
		f.ok("", words("topic create orders -p 3")...)
		const complete = utf8BOM + `{"value":"a"}` + "\r\n\r\n" + `{"value":"b"}`
		for content, want := range map[string]string{complete + "\n{\"val": "line 4: .*truncated.*\nno record was stored", complete: "sent 2 records"} {
			path := filepath.Join(f.dir, "saved.jsonl")
			os.WriteFile(path, []byte(content), 0o600)
			file, err := os.Open(path)
			if err != nil {
				t.Fatal(err)
			}

			var said buffer
			f.start(t.Context(), file, io.Discard, &said, words("produce orders -J")...)
			file.Close()
			if !regexp.MustCompile(want).MatchString(said.String()) {
				t.Errorf("%q gives %q, want %q", content, said.String(), want)
			}
		}
		if got := f.saved("orders"); len(got) != 2 {
			t.Errorf("the topic has %q", got)
		}
	})
}

func TestProduceJSONSaysWhereItStopped(t *testing.T) {
	isolated(t, func(t *testing.T) {
		f := start(t)
		f.ok("", words("topic create orders")...)
		begin := func() (*running, io.Writer) {
			in, lines := io.Pipe()
			t.Cleanup(func() { lines.Close() })
			r := f.background(in, words("produce orders -J -o jsonl --timeout 2s")...)
			fmt.Fprintln(lines, `{"value":"a"}`)
			r.await("offset", func(out, _ string) bool { return out != "" })
			return r, lines
		}

		r, _ := begin()
		if code := r.stop(); code != exitInterrupted || !strings.HasSuffix(r.errOut.String(), "--lines 2-\n") {
			t.Errorf("an interrupt gives %d and %q", code, r.errOut.String())
		}

		r, lines := begin()
		f.stop()
		fmt.Fprintln(lines, `{"value":"b"}`)
		if code := r.wait(); code != exitUnreachable || !strings.Contains(r.errOut.String(), "stored 1 record; lines 2 were not acknowledged") {
			t.Errorf("a stopped broker gives %d and %q", code, r.errOut.String())
		}
	})
}

func TestSavingWarnsOfAnOpenTransaction(t *testing.T) {
	isolated(t, func(t *testing.T) {
		f := start(t, "transaction.state.log.num.partitions=1")
		f.ok("", words("topic create orders")...)
		c := f.oddClient(kgo.TransactionalID("open"))
		c.BeginTransaction()
		if err := c.ProduceSync(t.Context(), &kgo.Record{Topic: "orders"}).FirstErr(); err != nil {
			t.Fatal(err)
		}
		f.ok("later", "produce", "orders")

		const save = "consume orders -e -J --raw --read-committed"
		f.failsWith(save+" --timeout 2s", exitUnreachable, "omits the records that follow an open transaction in orders/0")
		if err := c.EndTransaction(t.Context(), kgo.TryAbort); err != nil {
			t.Fatal(err)
		}
		f.ok("", words("consume orders -n 1 --read-committed")...)
		if r := f.run("", words(save)...); r.errOut != "" || strings.Count(r.out, "\n") != 1 {
			t.Errorf("after the transaction: %+v", r)
		}
	})
}
