package activity

import (
	"encoding/json"
	"os"
	"slices"
	"strconv"
	"testing"

	"pgregory.net/rapid"
)

func TestHistoryMatchesModel(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		var brokers [2]History
		var now Slot
		model := map[Slot]float32{}
		for _, gap := range rapid.SliceOfN(rapid.IntRange(1, Slots+5), 1, 20).Draw(t, "gaps") {
			now += Slot(gap)
			for i := range rapid.IntRange(1, 2).Draw(t, "brokers") {
				v := float32(rapid.IntRange(0, 9).Draw(t, "lag"))
				brokers[i].Record(now, map[Key]float32{{Lag, "t", "g"}: v, {Lag, "t", "other"}: 1})
				model[now] += v
			}
		}
		q := Query{Until: now, Slots: Slots, Groups: []string{"g"}}
		report := brokers[0].Report(q)
		report.Add(brokers[1].Report(q))
		want := slices.Repeat([]float32{Unknown}, Slots)
		for slot, v := range model {
			if now-slot < Slots {
				want[Slots-1-(now-slot)] = v
			}
		}
		if got := report.GroupLag("g"); !slices.Equal(got, want) || report.GroupLag("other") != nil {
			t.Fatalf("got %v, want %v", got, want)
		}
	})
}

func TestHistoryIsBounded(t *testing.T) {
	var h History
	samples := map[Key]float32{{Metric: BytesIn}: 7}
	for i := range 2 * maxSeries {
		samples[Key{Metric: BytesIn, Topic: strconv.Itoa(i)}] = 1
	}
	h.Record(1000, samples)
	r := h.Report(Query{Until: 1000, Slots: 2, All: true})
	if len(r.Series) > maxSeries+1 || !r.Truncated || r.Rate(BytesIn, "")[1] != 7 {
		t.Errorf("%d series, truncated %v, total %v", len(r.Series), r.Truncated, r.Rate(BytesIn, ""))
	}
	if got := r.Rate(BytesIn, "idle"); !slices.Equal(got, []float32{Unknown, 0}) {
		t.Errorf("an idle topic has the rate %v", got)
	}
	if h.Record(1000+Slots, nil); len(h.series) != 0 {
		t.Errorf("%d series have not expired", len(h.series))
	}
}

func TestPeerFormat(t *testing.T) {
	got, err := json.Marshal([]any{
		Query{1, 2, true, []string{"t"}, []string{"g"}, true, []string{"t"}, false, ""},
		Report{[]Series{{Key{Lag, "t", "g"}, []float32{Unknown, 2}}}, []QueuePartition{{}}, []Connection{{}}, []InFlightRecord{{}}, true, nil,
			Coverage{}, nil, nil, nil, nil, nil, nil, nil},
	})
	if err != nil {
		t.Fatal(err)
	}
	if want, err := os.ReadFile("testdata/level5.json"); string(want) != string(got)+"\n" {
		t.Errorf("the peer format has changed (%v):\n%s", err, got)
	}
}
