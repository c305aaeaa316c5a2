package cli

import (
	"fmt"
	"time"

	"github.com/sluicelog/sluice/cmd/sluice/ops/load"
)

// benchStall is the least age of an outstanding record that causes a warning. Most runs end with some younger ones.
const benchStall = time.Second

// warn reports the records that the rates and latencies leave out.
func (b *benchRun) warn(e *env, r load.Result) {
	age := r.OldestOutstanding.Round(100 * time.Millisecond)
	switch {
	case r.OldestOutstanding < benchStall:
	case b.producer == nil:
		e.warn("the run ended with up to %s unread, and a partition had returned none for %v; "+
			"many partitions take turns, but if the topic has few, see: sluice cluster health",
			count(r.Outstanding, "record"), age)
	case r.OldestOutstanding >= max(benchStall+b.producer.linger, 2*r.P50): // A saturated run has old records throughout.
		e.warn("the run ended with %s outstanding for up to %v, which the latencies leave out; see: sluice cluster health",
			count(r.Outstanding, "record"), age)
	}

	if r.Missing > 0 {
		e.warn("the consumer missed %s, and read later ones; a failover can lose records that do not wait for the commit, as with --acks 0, "+
			"and retention can delete them", count(r.Missing, "record"))
	}
	if r.Repeated > 0 {
		e.warn("the consumer read %s again; a retry can repeat records without --acks all", count(r.Repeated, "record"))
	}
}

type benchRow struct {
	Topic      string  `json:"topic"`
	Records    int64   `json:"records"`
	Bytes      int64   `json:"bytes"`
	DurationMs float64 `json:"duration_ms"`
	RecordRate float64 `json:"records_per_second"`
	ByteRate   float64 `json:"bytes_per_second"`
	P50Ms      float64 `json:"p50_ms,omitempty"`
	P99Ms      float64 `json:"p99_ms,omitempty"`
	P999Ms     float64 `json:"p999_ms,omitempty"`
	MaxMs      float64 `json:"max_ms,omitempty"`

	Outstanding int64   `json:"outstanding_records"`
	OldestMs    float64 `json:"oldest_outstanding_ms"`
	// Only an end-to-end run can know these.
	Missing  *int64 `json:"missing_records,omitempty"`
	Repeated *int64 `json:"repeated_records,omitempty"`
}

func (b *benchRun) row(r load.Result) benchRow {
	ms := func(d time.Duration) float64 { return float64(d.Microseconds()) / 1e3 }
	seconds := max(r.Elapsed, time.Microsecond).Seconds()
	row := benchRow{
		Topic: b.options.Topic, Records: r.Records, Bytes: r.Bytes, DurationMs: ms(r.Elapsed),
		RecordRate: float64(r.Records) / seconds, ByteRate: float64(r.Bytes) / seconds,
		P50Ms: ms(r.P50), P99Ms: ms(r.P99), P999Ms: ms(r.P999), MaxMs: ms(r.Max),
		Outstanding: r.Outstanding, OldestMs: ms(r.OldestOutstanding),
	}
	if b.endToEnd {
		row.Missing = &r.Missing
		row.Repeated = &r.Repeated
	}
	return row
}

func (b *benchRun) listing() listing[benchRow] {
	l := listing[benchRow]{single: true, name: func(r benchRow) string { return r.Topic }}
	add := func(head string, decimals int, of func(benchRow) float64) {
		cell := func(r benchRow) string { return fmt.Sprintf("%.*f", decimals, of(r)) }
		l.columns = append(l.columns, column[benchRow]{head: head, cell: cell})
	}
	add("RECORDS", 0, func(r benchRow) float64 { return float64(r.Records) })
	add("SECONDS", 1, func(r benchRow) float64 { return r.DurationMs / 1e3 })
	add("RECORDS/S", 0, func(r benchRow) float64 { return r.RecordRate })
	add("MB/S", 1, func(r benchRow) float64 { return r.ByteRate / 1e6 })
	if b.producer != nil {
		add("P50-MS", 2, func(r benchRow) float64 { return r.P50Ms })
		add("P99-MS", 2, func(r benchRow) float64 { return r.P99Ms })
		add("P99.9-MS", 2, func(r benchRow) float64 { return r.P999Ms })
		add("MAX-MS", 2, func(r benchRow) float64 { return r.MaxMs })
	}
	add("OUTSTANDING", 0, func(r benchRow) float64 { return float64(r.Outstanding) })
	add("OLDEST-MS", 0, func(r benchRow) float64 { return r.OldestMs })
	if b.endToEnd {
		add("MISSING", 0, func(r benchRow) float64 { return float64(*r.Missing) })
		add("REPEATED", 0, func(r benchRow) float64 { return float64(*r.Repeated) })
	}
	return l
}
