package balancer

import (
	"maps"
	"math"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/sluicelog/sluice/controller/config"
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
		w.tick = tellEvery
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
		w.moved(46 * time.Minute)
		still := slices.DeleteFunc(w.ledBy("t", 1), func(id kafkaproto.PartitionID) bool { return !slices.Contains(hot, id) })
		if want := map[bool]int{true: 1, false: 3}[enabled]; len(still) != want {
			t.Errorf("with the rule %t, broker 1 leads %d busy partitions", enabled, len(still))
		}
	}
}

// No job that is shorter than the window counts, however fast it is and whenever it begins.
func TestJobWithinTheWindowIsNotLasting(t *testing.T) {
	const window = 10 * time.Minute
	id := kafkaproto.PartitionID{Topic: kafkaproto.TopicID{1}}
	lasting := func(begin, length time.Duration) float32 {
		var r rates
		r.watch(id, Load{In: 1})
		for at := time.Duration(0); at < 4*window; at += tellEvery {
			v := Load{In: 1}
			if at >= begin && at < begin+length {
				v.Out = 1024 * mib
			}
			r.sample(time.Unix(1e9, 0).Add(at), window, map[kafkaproto.PartitionID]Load{id: v})
		}
		return r.of[id].out.lasting()
	}

	for begin := time.Duration(0); begin < window; begin += tellEvery {
		if got := lasting(begin, window); got > 0 {
			t.Errorf("a job from %s on sustains %.0f bytes per second", begin, got)
		}
		if got := lasting(begin, window*3/2); got < 1000*mib {
			t.Errorf("a steady load from %s on sustains only %.0f bytes per second", begin, got)
		}
	}
}

// defaultWorld has three brokers, the default window and few steps.
func defaultWorld(t *testing.T) *world {
	w := newWorld(t, 3)
	w.tick = tellEvery
	w.window = config.NewResolver(w.env.Static).Broker().Balancer.TrafficWindow
	return w
}

// The job's peak must not hide a later difference either.
func TestNightlyJobMovesNothing(t *testing.T) {
	w := defaultWorld(t)
	w.topic("job", 9, 3, mib)
	w.topic("steady", 9, 3, mib)
	job := slices.Concat(w.ledBy("job", 2), w.ledBy("job", 3))

	w.read(job, 500*mib)
	moves := w.moved(4*time.Hour - time.Minute)
	w.read(job, 0)
	if moves = append(moves, w.moved(time.Hour)...); len(moves) > 0 {
		t.Fatalf("a job of four hours causes %q", moves)
	}

	w.read(w.ledBy("steady", 1), 30*mib)
	if len(w.moved(6*time.Hour)) == 0 {
		t.Error("a difference that outlasts the window moves nothing")
	}
}

// Two topics are busy at opposite times of the day, each on another broker at first, and a job runs every night.
func TestDailyCycle(t *testing.T) {
	w := defaultWorld(t)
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
			if at >= 19*time.Hour && at < 22*time.Hour {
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
