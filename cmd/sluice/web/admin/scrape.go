package admin

import (
	"bufio"
	"bytes"
	"compress/gzip"
	"encoding/binary"
	"fmt"
	"io"
	"iter"
	"maps"
	"net/http"
	"slices"
	"strings"

	"github.com/prometheus/client_golang/prometheus"
	dto "github.com/prometheus/client_model/go"
	"github.com/prometheus/common/expfmt"
	"google.golang.org/protobuf/encoding/prototext"
	"google.golang.org/protobuf/proto"

	"github.com/sluicelog/sluice/kafkaproto/memory"
)

// seriesPerPiece is how many series are converted to the library's types at once. Each then takes about 1 KB.
const seriesPerPiece = 256

// seriesTable holds the gauges and counters of one scrape in about 20 bytes each.
type seriesTable struct {
	families map[string]*seriesList
	texts    []string
	numbers  map[string]uint32 // indexes of texts
	bytes    int
}

// seriesList is one family. Series i has the labels at [i*len(Labels), (i+1)*len(Labels)).
type seriesList struct {
	*Family
	values []float64
	labels []uint32
}

func newSeriesTable() *seriesTable {
	return &seriesTable{families: make(map[string]*seriesList), numbers: make(map[string]uint32)}
}

func (t *seriesTable) add(f *Family, value float64, labels []string) {
	const perSeries, perText = 32, 96
	list := t.families[f.Name]
	if list == nil {
		list = &seriesList{Family: f}
		t.families[f.Name] = list
	}
	list.values = append(list.values, value)
	t.bytes += perSeries
	for _, text := range labels {
		number, ok := t.numbers[text]
		if !ok {
			number = uint32(len(t.texts))
			t.numbers[text], t.texts = number, append(t.texts, text)
			t.bytes += perText + len(text)
		}
		list.labels = append(list.labels, number)
	}
}

// pieces returns a family as the library's registry would: sorted, and without repeated series. Each piece has only
// series, and is valid until the next.
func (t *seriesTable) pieces(list *seriesList) iter.Seq[*dto.MetricFamily] {
	width := len(list.Labels)
	columns := make([]int, width)
	for i, name := range slices.Sorted(slices.Values(list.Labels)) {
		columns[i] = slices.Index(list.Labels, name)
	}
	label := func(series uint32, column int) *string { return &t.texts[list.labels[int(series)*width+column]] }
	compare := func(a, b uint32) int {
		for _, column := range columns {
			if x, y := label(a, column), label(b, column); x != y {
				return strings.Compare(*x, *y)
			}
		}
		return 0
	}
	order := make([]uint32, len(list.values))
	for i := range order {
		order[i] = uint32(i)
	}
	slices.SortFunc(order, compare)
	order = slices.CompactFunc(order, func(a, b uint32) bool { return compare(a, b) == 0 })

	metrics := list.emptyMetrics(min(len(order), seriesPerPiece), columns)
	return func(yield func(*dto.MetricFamily) bool) {
		for part := range slices.Chunk(order, seriesPerPiece) {
			for i, series := range part {
				m := metrics[i]
				if m.Counter != nil {
					m.Counter.Value = &list.values[series]
				} else {
					m.Gauge.Value = &list.values[series]
				}
				for j, column := range columns {
					m.Label[j].Value = label(series, column)
				}
			}
			if !yield(&dto.MetricFamily{Metric: metrics[:len(part)]}) {
				return
			}
		}
	}
}

// write writes a family piece by piece. Concatenated Protobuf messages are one message with the series of all.
func (t *seriesTable) write(w io.Writer, list *seriesList, format expfmt.Format) error {
	head := &dto.MetricFamily{Name: &list.Name, Help: &list.Help, Type: dto.MetricType_GAUGE.Enum()}
	if list.Kind == Counter {
		head.Type = dto.MetricType_COUNTER.Enum()
	}
	pieces := t.pieces(list)
	switch format.FormatType() {
	case expfmt.TypeTextPlain:
		return writeText(w, head, pieces)
	case expfmt.TypeProtoDelim:
		size := proto.Size(head)
		for piece := range pieces {
			size += proto.Size(piece)
		}
		return writeProtobuf(w, binary.AppendUvarint(nil, uint64(size)), head, pieces, proto.MarshalOptions{}.MarshalAppend)
	case expfmt.TypeProtoCompact:
		err := writeProtobuf(w, nil, head, pieces, func(b []byte, m proto.Message) ([]byte, error) { return fmt.Append(b, m, " "), nil })
		return endLine(w, err)
	}
	return endLine(w, writeProtobuf(w, nil, head, pieces, prototext.MarshalOptions{Multiline: true}.MarshalAppend))
}

func endLine(w io.Writer, err error) error {
	if err == nil {
		_, err = io.WriteString(w, "\n")
	}
	return err
}

func writeProtobuf(
	w io.Writer, buf []byte, head *dto.MetricFamily, pieces iter.Seq[*dto.MetricFamily], add func([]byte, proto.Message) ([]byte, error),
) error {
	buf, err := add(buf, head)
	if err != nil {
		return err
	}
	for piece := range pieces {
		if buf, err = add(buf, piece); err != nil {
			return err
		}
		if _, err := w.Write(buf); err != nil {
			return err
		}
		buf = buf[:0]
	}
	return nil
}

func writeText(w io.Writer, head *dto.MetricFamily, pieces iter.Seq[*dto.MetricFamily]) error {
	var text bytes.Buffer
	for piece := range pieces {
		head.Metric = piece.Metric
		text.Reset()
		if _, err := expfmt.MetricFamilyToText(&text, head); err != nil {
			return err
		}
		if head.Help == nil {
			_, _ = text.ReadBytes('\n') // Only the first piece keeps its TYPE line.
		}
		head.Help = nil
		if _, err := text.WriteTo(w); err != nil {
			return err
		}
	}
	return nil
}

func (l *seriesList) emptyMetrics(n int, columns []int) []*dto.Metric {
	metrics := make([]*dto.Metric, n)
	for i := range metrics {
		metrics[i] = &dto.Metric{Gauge: new(dto.Gauge)}
		if l.Kind == Counter {
			metrics[i] = &dto.Metric{Counter: new(dto.Counter)}
		}
		for _, column := range columns {
			metrics[i].Label = append(metrics[i].Label, &dto.LabelPair{Name: &l.Labels[column]})
		}
	}
	return metrics
}

// scrape serves /metrics with the formats and the name[] filter of promhttp, which holds every series in the library's types.
func (s *Server) scrape(w http.ResponseWriter, r *http.Request) {
	select { // A collection copies the offsets of all groups, so one runs at a time.
	case s.collecting <- struct{}{}:
	case <-r.Context().Done():
		return
	}
	table, others := s.gather()
	// A scrape is charged but never rejected, so that other clients cannot starve it.
	memory.HoldFrom(r.Context()).Set(table.bytes)

	format := expfmt.NegotiateAccept(r.Header, expfmt.DefaultAcceptedFormats()...)
	w.Header().Set("Content-Type", string(format))
	w.Header().Add("Vary", "Accept-Encoding")
	var to io.Writer = w
	if acceptsGzip(r) {
		w.Header().Set("Content-Encoding", "gzip")
		zip, _ := gzip.NewWriterLevel(w, gzip.BestSpeed) // The level is valid.
		defer func() { _ = zip.Close() }()
		to = zip
	}
	out := bufio.NewWriterSize(to, 16<<10)
	names := slices.AppendSeq(slices.Collect(maps.Keys(others)), maps.Keys(table.families))
	if asked := r.URL.Query()["name[]"]; len(asked) > 0 {
		names = slices.DeleteFunc(names, func(name string) bool { return !slices.Contains(asked, name) })
	}
	slices.Sort(names)
	for _, name := range slices.Compact(names) {
		var err error
		if list := table.families[name]; list != nil {
			err = table.write(out, list, format)
		} else {
			err = expfmt.NewEncoder(out, format).Encode(others[name])
		}
		if err != nil {
			return // The client is gone.
		}
	}
	_ = out.Flush() // An error means the same.
}

// gather returns the broker's gauges and counters, and all other families by name. It ends the turn to collect.
func (s *Server) gather() (*seriesTable, map[string]*dto.MetricFamily) {
	defer func() { <-s.collecting }()
	table, registry := newSeriesTable(), prometheus.NewRegistry()
	registry.MustRegister(scraped{s, table})
	gathered, err := prometheus.Gatherers{s.registry, registry}.Gather()
	if err != nil {
		s.o.Logger.Warn("metrics scrape failed; some metrics are missing until a later scrape succeeds", "error", err)
	}
	table.numbers = nil
	others := make(map[string]*dto.MetricFamily, len(gathered))
	for _, family := range gathered {
		others[family.GetName()] = family
	}
	return table, others
}

func acceptsGzip(r *http.Request) bool {
	for coding := range strings.SplitSeq(strings.Join(r.Header.Values("Accept-Encoding"), ","), ",") {
		if name, weight, weighted := strings.Cut(coding, ";"); strings.EqualFold(strings.TrimSpace(name), "gzip") {
			return !weighted || strings.ContainsAny(weight, "123456789")
		}
	}
	return false
}
