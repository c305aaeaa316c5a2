package acked

import (
	"reflect"
	"slices"
	"testing"
	"time"

	"pgregory.net/rapid"

	"github.com/sluicelog/sluice/cmd/sluice/broker/host"
	"github.com/sluicelog/sluice/cmd/sluice/broker/host/hosttest"
	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/kafkaproto/clock"
)

// TestFinishesKeepEachRecordForItsDelay compares finishes with a time for each record.
func TestFinishesKeepEachRecordForItsDelay(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		delay := rapid.Int64Range(1, 10_000).Draw(t, "delay")
		var all finishes
		var now int64
		var finishedAt []int64
		for range rapid.IntRange(1, 150).Draw(t, "rounds") {
			now += rapid.Int64Range(0, delay/rapid.Int64Range(1, 100).Draw(t, "pace")).Draw(t, "pause")
			if rapid.IntRange(0, 30).Draw(t, "rewind") == 17 {
				finishedAt = finishedAt[:rapid.IntRange(0, len(finishedAt)).Draw(t, "to")]
			} else {
				finishedAt = append(finishedAt, slices.Repeat([]int64{now}, rapid.IntRange(0, 3).Draw(t, "finished"))...)
			}
			var due kafkaproto.Offset
			all, due = all.observe(kafkaproto.Offset(len(finishedAt)), exactly(now), delay)
			if int(due) > len(finishedAt) || len(all) > stepsPerDelay+3 {
				t.Fatalf("%d of %d records are due, with %d finishes", due, len(finishedAt), len(all))
			}
			for offset, at := range finishedAt {
				if deleted := offset < int(due); deleted && now-at < delay || !deleted && now-at >= delay+delay/stepsPerDelay {
					t.Fatalf("offset %d is %d ms old, and the records before %d are due", offset, now-at, due)
				}
			}
		}
	})
}

func exactly(ms int64) moment { return moment{earliestMs: ms, latestMs: ms, steadyMs: ms} }

// A job finishes every hour. The broker starts with a wrong clock, which is then corrected, and it restarts.
func TestFinishesOutlastAWrongClock(t *testing.T) {
	const day = 24 * time.Hour
	for _, wrongBy := range []time.Duration{-2 * day, -30 * day, 30 * day} {
		m := clock.NewManual(time.Unix(1e9, 0))
		var all finishes
		ages := clock.NewAges(m)
		restart := func() {
			stored, err := decodeKept(encodeKept([]kept{{Finishes: all}}))
			if err != nil {
				t.Fatal(err)
			}
			all, ages = stored[0].Finishes, clock.NewAges(m)
		}
		for hour := range kafkaproto.Offset(100) {
			switch hour {
			case 5:
				m.Step(wrongBy)
				restart()
				m.Step(-wrongBy)
			case 40:
				restart()
			}

			var due kafkaproto.Offset
			now := moment{earliestMs: ages.Expiry(), latestMs: ages.Latest(), steadyMs: m.Steady().Milliseconds()}
			all, due = all.observe(hour+1, now, day.Milliseconds())
			early := due > max(hour-23, 0)
			late := due < hour-24 && (hour >= 64 || hour >= 29 && hour < 40)
			if early || late {
				t.Fatalf("%v: the records before %d are due in hour %d", wrongBy, due, hour)
			}
			m.Advance(time.Hour)
		}
	}
}

func TestShorterDelayAppliesToFinishedRecords(t *testing.T) {
	all, _ := finishes(nil).observe(5, exactly(0), (24 * time.Hour).Milliseconds())
	all, _ = all.observe(5, exactly(1000), 3200)
	if _, due := all.observe(5, exactly(4300), 3200); due != 5 {
		t.Errorf("the records before %d are due", due)
	}
}

func TestFinishesOfAnotherHistoryDoNotCount(t *testing.T) {
	c := &clock.Compared{Clock: clock.NewManual(time.Unix(1000, 0))}
	d := &delays{env: &host.Env{Clock: c}, now: clock.NewAges(c), kept: map[kafkaproto.PartitionID]kept{
		partition: {Epoch: 3, Finishes: finishes{{Before: 100}}},
	}}
	if due := d.observe(recoveredLog{}, 150, time.Minute); due != 0 {
		t.Errorf("the records before %d are due by a clock that is not trusted", due)
	}
	c.Compare(nil, true)
	if due := d.observe(recoveredLog{}, 150, time.Minute); due != 60 {
		t.Errorf("the records before %d are due, want 60", due)
	}
}

func TestDelayFormats(t *testing.T) {
	const topic = `"topic":[0,0,0,0,0,0,0,0,0,0,0,0,0,0,0,7],"partition":2`
	all := []kept{{partition.Topic, partition.Partition, 3, finishes{{Before: 10, Ms: 1000}}}}
	data := encodeKept(all)
	if data[0] != 1 || string(data[5:]) != `[{`+topic+`,"epoch":3,"finishes":[{"before":10,"ms":1000}]}]` {
		t.Errorf("the file is %q", data)
	}
	if got, err := decodeKept(data); err != nil || !reflect.DeepEqual(got, all) {
		t.Errorf("got %v, %v", got, err)
	}
	for i := range data {
		changed := slices.Clone(data)
		changed[i] ^= 1
		for _, bad := range [][]byte{changed, data[:i]} {
			if _, err := decodeKept(bad); err == nil {
				t.Errorf("%q was accepted", bad)
			}
		}
	}
	hosttest.Golden(t, methodResume.Request, []resumption{{partition.Topic, partition.Partition, -1, 3}}, `[{`+topic+`,"offset":-1,"epoch":3}]`)
	hosttest.Golden(t, methodResume.Response, []kafkaproto.Offset{5, -1}, `[5,-1]`)
	hosttest.Golden(t, methodLowDisk.Response, true, "\x01")
}
