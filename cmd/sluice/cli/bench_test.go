package cli

import (
	"encoding/json"
	"strings"
	"testing"
)

func TestBenchCountsEveryRecord(t *testing.T) {
	isolated(t, func(t *testing.T) {
		f := start(t)
		f.ok("", "topic", "create", "bench", "-p", "3")
		for _, step := range []struct {
			args           string
			records, bytes int64
		}{
			{"consume bench", 0, 0},
			{"produce bench -n 1000 --record-size 100 -z lz4", 1000, 100_000},
			{"produce bench -n 50 --record-size 10 --clients 7 --sync --keys", 50, 500},
			{"e2e bench -n 40 --record-size 16 --clients 2", 40, 640},
			{"consume bench", 1090, 101_140},
		} {
			var row benchRow
			if err := json.Unmarshal([]byte(f.ok("", strings.Fields("bench "+step.args+" -o json")...)), &row); err != nil {
				t.Fatal(err)
			}
			timed := !strings.HasPrefix(step.args, "consume")
			if row.Records != step.records || row.Bytes != step.bytes || timed != (row.P50Ms > 0) || row.P50Ms > row.MaxMs {
				t.Errorf("%s: %+v, want %d records of %d bytes", step.args, row, step.records, step.bytes)
			}
			if row.Outstanding != 0 || (row.Missing != nil) != strings.HasPrefix(step.args, "e2e") {
				t.Errorf("%s: %+v, want no outstanding record, and a count of missing ones only from e2e", step.args, row)
			}
		}
	})
}

func TestBenchReportsFailures(t *testing.T) {
	isolated(t, func(t *testing.T) {
		f := start(t)
		f.ok("", "topic", "create", "small", "-c", "max.message.bytes=200")
		for args, want := range map[string]string{
			"produce missing":                     "missing",
			"produce small --sync":                "MESSAGE_TOO_LARGE",
			"e2e small":                           "MESSAGE_TOO_LARGE",
			"e2e small --record-size 15":          "at least 16 bytes",
			"produce small --clients 0":           "--clients",
			"produce small --record-size 2000000": "--batch-size",
			"produce small -X acks=banana":        "banana",
			"e2e small -X compression.type=foo":   "foo",
			"e2e small -X max.request.size=1000":  "--batch-size (1000)",
			"consume small --records -1":          "negative",
		} {
			if r := f.run("", strings.Fields("bench "+args)...); r.code == 0 || !strings.Contains(r.errOut, want) {
				t.Errorf("%s: %+v, want a failure that mentions %q", args, r, want)
			}
		}
		f.expectExit(exitUsage, "invalid --linger 2h", "", "bench produce small --linger 2h")
		f.expectExit(exitUsage, "invalid --linger -1s", "", "bench produce small --linger -1s")
		f.expectExit(exitUsage, "invalid --batch-size 100", "", "bench produce small --batch-size 100 --record-size 10")
		f.expectExit(exitUsage, "invalid --record-size 1:", "", "bench e2e small --record-size 1")
		f.expectExit(exitFailed, "adjust --record-size or --batch-size", "", "bench produce small --record-size 1000000")
		f.ok("", "topic", "create", "limited")
		f.ok("", "quota", "set", "default-user", "producer_byte_rate=1000")
		r := f.run("", "bench", "produce", "limited", "-n", "2", "--sync", "--record-size", "12000")
		if !strings.Contains(r.errOut, "MB/s  throttled by a broker quota") || !strings.Contains(r.errOut, "a broker throttled this run") {
			t.Errorf("the quota is not reported: %+v", r)
		}
	})
}
