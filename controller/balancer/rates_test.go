package balancer

import (
	"maps"
	"math"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/replica/transport"
)

const mib = 1 << 20

// ledBy returns the partitions of a topic whose preferred leader is a broker.
func (w *world) ledBy(topic string, broker kafkaproto.NodeID) (ids []kafkaproto.PartitionID) {
	t := w.image.Topic(topic)
	for n, p := range t.Partitions {
		if p.Target()[0] == broker {
			ids = append(ids, kafkaproto.PartitionID{Topic: t.ID, Partition: int32(n)})
		}
	}
	return ids
}

// read has consumers read each of some partitions at a rate.
func (w *world) read(ids []kafkaproto.PartitionID, rate float64) {
	for _, id := range ids {
		w.reading[id] = int64(rate)
	}
}

// moved runs the world and returns the moves that were decided.
func (w *world) moved(d time.Duration) []string {
	w.told = nil
	w.run(int(d.Seconds()))
	return slices.DeleteFunc(w.told, func(s string) bool { return !strings.Contains(s, "->") })
}

func TestTrafficMustLast(t *testing.T) {
	for _, enabled := range []bool{true, false} {
		w := newWorld(t, 3)
		w.traffic = enabled
		w.topic("t", 9, 3, mib)
		hot := w.ledBy("t", 1)

		for range 3 { // Each job is shorter than the window, and together they are longer.
			w.read(hot, 30*mib)
			moves := w.moved(20 * time.Minute)
			w.read(hot, 0)
			if moves = append(moves, w.moved(11*time.Minute)...); len(moves) > 0 {
				t.Fatalf("a short job causes %q", moves)
			}
		}

		w.read(hot, 30*mib)
		w.moved(36 * time.Minute)
		still := slices.DeleteFunc(w.ledBy("t", 1), func(id kafkaproto.PartitionID) bool { return !slices.Contains(hot, id) })
		if want := map[bool]int{true: 1, false: 3}[enabled]; len(still) != want {
			t.Errorf("with the rule %t, broker 1 leads %d busy partitions", enabled, len(still))
		}
	}
}

func TestLongerWindowIgnoresLongerJobs(t *testing.T) {
	w := newWorld(t, 3)
	w.tick = tellEvery
	w.window = 6 * time.Hour
	w.topic("t", 9, 3, mib)
	hot := w.ledBy("t", 1)

	w.read(hot, 30*mib)
	moves := w.moved(3 * time.Hour)
	w.read(hot, 0)
	if moves = append(moves, w.moved(3*time.Hour)...); len(moves) > 0 {
		t.Fatalf("a job of three hours causes %q", moves)
	}

	w.read(hot, 30*mib)
	if len(w.moved(7*time.Hour)) == 0 {
		t.Error("a difference that outlasts the window moves nothing")
	}
}

// Two topics are busy at opposite times of the day, each on another broker at first, and a job runs every night.
func TestDailyCycle(t *testing.T) {
	w := newWorld(t, 3)
	w.tick = tellEvery
	for _, name := range []string{"day", "night", "job"} {
		w.topic(name, 9, 3, mib)
	}
	day, night, job := w.ledBy("day", 1), w.ledBy("night", 2), w.ledBy("job", 3)

	const step = 20 * time.Minute
	for days := range 3 {
		var moves []string
		for at := time.Duration(0); at < 24*time.Hour; at += step {
			sun := math.Sin(2 * math.Pi * at.Hours() / 24)
			w.read(day, 20*mib*(1+sun))
			w.read(night, 20*mib*(1-sun))
			w.read(job, 0)
			if at == 20*time.Hour {
				w.read(job, 200*mib)
			}
			moves = append(moves, w.moved(step)...)
		}

		if (len(moves) > 0) != (days == 0) {
			t.Errorf("day %d has the moves %q", days, moves)
		}
	}
}

func TestSaturationIsReported(t *testing.T) {
	w := newWorld(t, 3)
	w.topic("t", 12, 3, mib)
	w.join()
	w.brokers[4].teller.saturated = true
	if moves := w.moved(10 * time.Minute); len(moves) > 0 {
		t.Errorf("a saturated disk gets %q", moves)
	}

	w.brokers[4].teller.saturated = false
	w.run(120)
	w.even()
}

func TestTrafficArrivesInPages(t *testing.T) {
	var r rates
	r.saturate(7)
	want := make(map[kafkaproto.PartitionID]float32)
	for n := range maxRates + 1 {
		id := kafkaproto.PartitionID{Topic: kafkaproto.TopicID{1, byte(n % 7)}, Partition: int32(n)}
		r.watch(id, Load{In: int64(n + 1)})
		want[id] = float32(n + 1)
	}

	traffic, err := readTraffic(func(request []byte) ([]byte, error) {
		page, err := r.page(request, true)
		if len(page) > transport.MaxCall {
			t.Errorf("a page has %d bytes", len(page))
		}
		return page, err
	})
	got := make(map[kafkaproto.PartitionID]float32)
	for _, p := range traffic.Partitions {
		got[p.ID] += p.In
	}
	if err != nil || !traffic.Enabled || traffic.Saturated[7] == 0 || !maps.Equal(got, want) {
		t.Errorf("%d partitions, disks %v, error %v", len(got), traffic.Saturated, err)
	}
}

// Release 0.9 passes every request to take.
func TestOlderControllerRejectsTheRequest(t *testing.T) {
	var l loads
	_, err := readTraffic(func(request []byte) ([]byte, error) { return l.take(1, request) })
	if err == nil || !strings.Contains(err.Error(), "older release") {
		t.Errorf("the error is %v", err)
	}
}

// FuzzTraffic reads any bytes as a request and as a page.
func FuzzTraffic(f *testing.F) {
	var r rates
	r.saturate(1)
	r.watch(kafkaproto.PartitionID{Topic: kafkaproto.TopicID{1}}, Load{In: 1})
	request := make([]byte, 21)
	page, err := r.page(request, true)
	if err != nil {
		f.Fatal(err)
	}

	f.Add(request[1:])
	f.Add(page)
	f.Fuzz(func(t *testing.T, b []byte) {
		r.page(append([]byte{trafficVersion}, b...), true)
		traffic, err := readTraffic(func([]byte) ([]byte, error) { return b, nil })
		if err == nil && len(traffic.Partitions) > len(b) {
			t.Errorf("%d bytes hold %d partitions", len(b), len(traffic.Partitions))
		}
	})
}
