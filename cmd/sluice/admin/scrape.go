package admin

import (
	"bufio"
	"bytes"
	"compress/gzip"
	"io"
	"maps"
	"net/http"
	"slices"
	"strings"

	"github.com/prometheus/client_golang/prometheus"
	dto "github.com/prometheus/client_model/go"
	"github.com/prometheus/common/expfmt"
	"github.com/prometheus/common/model"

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

// write writes a family as the library's registry would: sorted, and without repeated series.
func (t *seriesTable) write(w io.Writer, list *seriesList) error {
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

	piece := &dto.MetricFamily{Name: &list.Name, Help: &list.Help, Type: dto.MetricType_GAUGE.Enum()}
	if list.Kind == Counter {
		piece.Type = dto.MetricType_COUNTER.Enum()
	}
	metrics := list.emptyMetrics(min(len(order), seriesPerPiece), columns)
	var text bytes.Buffer
	for part := range slices.Chunk(order, seriesPerPiece) {
		piece.Metric = metrics[:len(part)]
		for i, series := range part {
			m := metrics[i]
			m.Gauge.Value, m.Counter.Value = &list.values[series], &list.values[series]
			for j, column := range columns {
				m.Label[j].Value = label(series, column)
			}
		}
		text.Reset()
		if _, err := expfmt.MetricFamilyToText(&text, piece); err != nil {
			return err
		}
		if piece.Help == nil {
			_, _ = text.ReadBytes('\n') // Only the first piece keeps its TYPE line.
		}
		piece.Help = nil
		if _, err := text.WriteTo(w); err != nil {
			return err
		}
	}
	return nil
}

func (l *seriesList) emptyMetrics(n int, columns []int) []*dto.Metric {
	metrics := make([]*dto.Metric, n)
	for i := range metrics {
		metrics[i] = &dto.Metric{Gauge: new(dto.Gauge), Counter: new(dto.Counter)}
		for _, column := range columns {
			metrics[i].Label = append(metrics[i].Label, &dto.LabelPair{Name: &l.Labels[column]})
		}
	}
	return metrics
}

// scrape serves /metrics in the text format. It replaces promhttp, which holds every series in the library's types.
func (s *Server) scrape(w http.ResponseWriter, r *http.Request) {
	select { // A collection copies the offsets of all groups, so one runs at a time.
	case s.collecting <- struct{}{}:
	case <-r.Context().Done():
		return
	}
	table, others := s.gather()
	// A scrape is charged but never rejected, so that other clients cannot starve it.
	memory.HoldFrom(r.Context()).Set(table.bytes)

	w.Header().Set("Content-Type", string(expfmt.NewFormat(expfmt.TypeTextPlain).WithEscapingScheme(model.UnderscoreEscaping)))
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
	slices.Sort(names)
	for _, name := range slices.Compact(names) {
		var err error
		if list := table.families[name]; list != nil {
			err = table.write(out, list)
		} else {
			_, err = expfmt.MetricFamilyToText(out, others[name])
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
