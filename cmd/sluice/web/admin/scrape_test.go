package admin

import (
	"bytes"
	"errors"
	"fmt"
	"testing"

	"github.com/prometheus/client_golang/prometheus"
	dto "github.com/prometheus/client_model/go"
	"github.com/prometheus/common/expfmt"
	"google.golang.org/protobuf/encoding/protodelim"
	"google.golang.org/protobuf/encoding/prototext"
	"google.golang.org/protobuf/proto"
)

func TestSeriesTableWritesWhatTheLibraryWould(t *testing.T) {
	for _, kind := range []Kind{Gauge, Counter} {
		family := &Family{"m", kind, "Help.", []string{"topic", "partition"}}
		table, registry := newSeriesTable(), prometheus.NewRegistry()
		gauges := prometheus.NewGaugeVec(prometheus.GaugeOpts{Name: "m", Help: "Help."}, family.Labels)
		registry.MustRegister(gauges)
		for i := range 3 * seriesPerPiece {
			labels := []string{fmt.Sprint("a\"\n\\", i%100), fmt.Sprint(i % 7)} // the last 68 are repeats
			table.add(family, float64(i%700)*1e6, labels)
			gauges.WithLabelValues(labels...).Set(float64(i%700) * 1e6)
		}
		var got, want bytes.Buffer
		gathered, _ := registry.Gather()
		expfmt.MetricFamilyToText(&want, gathered[0])
		err := table.write(&got, table.families["m"], expfmt.NewFormat(expfmt.TypeTextPlain))
		if err != nil || !bytes.Equal(got.Bytes(), bytes.Replace(want.Bytes(), []byte("gauge"), []byte(kind), 1)) {
			t.Errorf("got %v:\n%.400s\nwant:\n%.400s", err, got.Bytes(), want.Bytes())
		}
		if kind == Counter {
			continue
		}
		for format, decode := range map[expfmt.FormatType]func([]byte, proto.Message) error{
			expfmt.TypeProtoText: prototext.Unmarshal, expfmt.TypeProtoCompact: prototext.Unmarshal,
			expfmt.TypeProtoDelim: func(b []byte, m proto.Message) error { return protodelim.UnmarshalFrom(bytes.NewReader(b), m) },
		} {
			got.Reset()
			var decoded dto.MetricFamily
			err := errors.Join(table.write(&got, table.families["m"], expfmt.NewFormat(format)), decode(got.Bytes(), &decoded))
			if err != nil || !proto.Equal(&decoded, gathered[0]) {
				t.Errorf("%s: got %d series, %v", expfmt.NewFormat(format), len(decoded.Metric), err)
			}
		}
	}
}
