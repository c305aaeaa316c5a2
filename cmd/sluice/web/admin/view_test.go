package admin_test

import (
	"fmt"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
)

// TestViewMetrics: the lag of a view's group counts up to the view's end, not the source's.
func TestViewMetrics(t *testing.T) {
	r := newRig(t)
	c := r.client(kgo.DefaultProduceTopic("orders"))
	adm := kadm.NewClient(c)
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	_, err := adm.CreateTopic(t.Context(), 1, 1, nil, "orders")
	must(err)
	_, err = adm.CreateTopic(t.Context(), -1, -1, map[string]*string{
		"view.source": kadm.StringPtr("orders"), "view.filter": kadm.StringPtr("value IN ('3', '7')"),
	}, "some")
	must(err)
	for i := range 10 {
		must(c.ProduceSync(t.Context(), kgo.StringRecord(fmt.Sprint(i))).FirstErr())
	}
	var o kadm.Offsets
	o.Add(kadm.Offset{Topic: "some", At: 4, LeaderEpoch: -1})
	must(adm.CommitAllOffsets(t.Context(), "g", o))
	r.eventually(`kafka_consumergroup_lag{consumergroup="g",partition="0",topic="some"}`, 4)
	s := r.scrape() // the lag was found by looking through the source
	s.want(`kafka_topic_partitions{topic="some"}`, 1)
	s.want(`sluice_view_scanned_records_total{topic="some"}`, 10)
	s.want(`sluice_view_matched_records_total{topic="some"}`, 2)
}
