package backup

import (
	"context"
	"errors"
	"fmt"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/sluicelog/sluice/cmd/sluice/broker/features/objects/ownership"
	"github.com/sluicelog/sluice/cmd/sluice/broker/host"
	"github.com/sluicelog/sluice/controller/config"
	"github.com/sluicelog/sluice/controller/meta"
	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/kafkaproto/clock"
	"github.com/sluicelog/sluice/kafkaproto/feature"
	"github.com/sluicelog/sluice/log/bucket"
	"github.com/sluicelog/sluice/log/salvage"
)

var (
	seriesA, seriesB      = kafkaproto.TopicID{1}.String(), kafkaproto.TopicID{2}.String()
	orders, plain, filter = kafkaproto.TopicID{3}, kafkaproto.TopicID{4}, kafkaproto.TopicID{5}
)

func at(topic kafkaproto.TopicID, partition int32, offset kafkaproto.Offset) position {
	return position{PartitionID: kafkaproto.PartitionID{Topic: topic, Partition: partition}, offset: offset, metadata: fmt.Sprint("m", offset)}
}

func record(kind, data string, args ...any) string {
	return fmt.Sprintf(`{"type":"%s_RECORD","version":0,"data":{%s}}`, kind, fmt.Sprintf(data, args...))
}

func testFile() *file {
	return &file{
		name: name{5000, seriesA}, timeMs: 5000, intervalMs: 1000, epoch: 7,
		defaults: map[string]string{"retention.ms": "-1", "retention.bytes": "-1"}, omitted: []string{"mirror m"},
		records: []string{
			record("TOPIC", `"name":"orders","topicId":"%s","topicVersion":1,"partitions":[[0,1,2],[0,1,2]],"config":{"remote.storage.enable":"true"}`, orders),
			record("TOPIC", `"name":"plain","topicId":"%s","topicVersion":1,"partitions":[[0]],"config":{"retention.ms":"5"}`, plain),
			record("VIEW", `"name":"filter","topicId":"%s","topicVersion":1,"sourceId":"%s","config":{}`, filter, orders),
			record("IMAGE", `"version":9,"featuresEpoch":-1`),
		},
		groups: []groupState{
			{"ahead\xff", false, []position{at(orders, 0, 150), at(plain, 0, 3), at(orders, 9, 1)}},
			{"queue", true, []position{at(orders, 0, 60), at(filter, 0, 70), at(orders, 2, 25)}},
		},
	}
}

func TestFileRoundTrip(t *testing.T) {
	f := testFile()
	roundTrip(t, f)
	f.groups[0].positions[0].proved = true
	roundTrip(t, f)
	f.uploads = uploads{{Topic: orders}: {manifest: bucket.Name{Term: 1, Counter: 2}, start: 3, end: 4}, {Topic: orders, Partition: 1}: {end: 5}}
	roundTrip(t, f)
	f.positionsMs, f.uploads[kafkaproto.PartitionID{Topic: plain}] = 4000, upload{start: 7, held: true, settled: 6}
	roundTrip(t, f)
	f.groups[0].positions[0].intact = 2501
	roundTrip(t, f)
	f.records = append(f.records, strings.Repeat("x", 100_000)) // longer than a string of Kafka's protocol
	roundTrip(t, f)
}

func roundTrip(t *testing.T, want *file) {
	data, err := want.encode()
	if got, failure := decodeFile(data); err != nil || failure != nil || !reflect.DeepEqual(got, want) {
		t.Fatalf("got %+v, %v, %v", got, err, failure)
	}
	for n := range data {
		changed := slices.Clone(data)
		changed[n] ^= 1
		for _, broken := range [][]byte{changed, data[:n]} {
			if _, err := decodeFile(broken); !unreadable(err) {
				t.Fatalf("byte %d of %d: %v", n, len(broken), err)
			}
		}
	}
}

// TestFileFormat pins versions 1 and 3.
func TestFileFormat(t *testing.T) {
	f := &file{name{2, "s"}, 3, 4, 5, map[string]string{"k": "v"}, []string{"o"}, []string{"r"}, []groupState{{"g", true, []position{at(orders, 6, 7)}}}, nil, 0}
	const want = "0273" + "0000000000000002" + "0000000000000003" + "0000000000000004" + "00000005" + "02026b0276" + "02026f" + "020272" +
		"02026701" + "02" + "03000000000000000000000000000000" + "00000006" + "0000000000000007" + "036d37"
	if got := fmt.Sprintf("%x", f.appendBody(nil)); got != want {
		t.Errorf("got  %s\nwant %s", got, want)
	}
	f.uploads = uploads{at(orders, 6, 0).PartitionID: {manifest: bucket.Name{Term: 1, Counter: 2}, start: 3, end: 4}}
	const stated = "02" + "03000000000000000000000000000000" + "00000006" + "0000000000000001" + "0000000000000002" + "0000000000000003" + "0000000000000004"
	if got, want := fmt.Sprintf("%x", f.appendBody(nil)), strings.Replace(want, "020272", "020272"+stated, 1); got != want || f.version() != 3 {
		t.Errorf("version %d: got  %s\nwant %s", f.version(), got, want)
	}
}

func FuzzFile(f *testing.F) {
	whole, _ := testFile().encode()
	f.Add(whole)
	f.Add(testFile().appendBody(nil))
	f.Fuzz(func(t *testing.T, data []byte) {
		_, _ = decodeFile(data) // the checksum stops most inputs, so the body is decoded directly too
		got, err := decodeBody(data, plainVersion)
		for version := uint16(epochVersion); err != nil && version <= startVersion; version++ {
			got, err = decodeBody(data, version)
		}
		if err != nil {
			return
		}
		if again, err := decodeBody(got.appendBody(nil), got.version()); err != nil || !reflect.DeepEqual(again, got) {
			t.Fatalf("got %+v, then %+v, %v", got, again, err)
		}
		if old, err := got.image(); err == nil {
			_, _ = makePlan(&source{file: got, old: old, earlier: got}, nil, meta.Empty(), testStatic(t), nil) // it must not panic
		}
	})
}

func testStatic(t testing.TB) *config.Static {
	static, _, err := config.NewStatic()
	if err != nil {
		t.Fatal(err)
	}
	return static
}

func sequences(c catalog) (all []int64) {
	for _, e := range c {
		all = append(all, e.sequence)
	}
	return all
}

func TestCatalog(t *testing.T) {
	var c catalog
	var aged catalog // The store's times contradict its sequences.
	for n, hour := range []int64{0, 1, 2, 3, 30, 31, 32, 33} {
		series := seriesA
		if n == 0 {
			series = seriesB
		}
		written := name{int64(n+1) * 1000, series}
		if parsed, ok := parseKey(written.key()); !ok || parsed != written {
			t.Fatalf("%s is parsed as %+v", written.key(), parsed)
		}
		c = append(c, entry{written, time.Unix(hour*3600, 0)})
		aged = append(aged, entry{name{hour * 3_600_000, series}, time.Unix(-hour*3600, 0)})
	}
	day := keepFor(15*time.Minute, 5*time.Minute)
	for what, pair := range map[string][2][]int64{
		"expired":                   {sequences(aged.expired(seriesA, 2*3_600_000, day)), {3 * 3_600_000}},
		"expired with a long delay": {sequences(aged.expired(seriesA, 0, keepFor(31*time.Hour, time.Minute))), {3_600_000}},
		"expired after a pause":     {sequences(aged[:5].expired(seriesA, 0, day)), {3_600_000}},
		"expired by the store":      {sequences(c.expired(seriesA, 0, day)), nil},
		"expired by a newcomer":     {sequences(aged.expired("new", 0, day)), nil},
		"positions":                 {sequences(c.forPositions(&file{name: name{6000, seriesA}, intervalMs: 2500})), {3000, 2000, 4000, 5000}},
		"positions of the first":    {sequences(c.forPositions(&file{name: name{2000, seriesA}, intervalMs: 500})), nil},
	} {
		if !slices.Equal(pair[0], pair[1]) {
			t.Errorf("%s: got %v, want %v", what, pair[0], pair[1])
		}
	}
	for _, choice := range []struct {
		sequence, want int64
		own            string
		err            error
	}{{0, 0, "", kerr.PolicyViolation}, {0, 8000, seriesB, nil}, {0, 1000, seriesA, nil}, {1000, 1000, "", nil}, {7, 0, "", kerr.ResourceNotFound}} {
		if got, err := c.choose(choice.sequence, choice.own); got.sequence != choice.want || !errors.Is(err, choice.err) {
			t.Errorf("%+v: got %v, %v", choice, got, err)
		}
	}
}

func TestSchedule(t *testing.T) {
	changed, err := testFile().image()
	if err != nil {
		t.Fatal(err)
	}
	s := schedule{image: meta.Empty()}
	if s.due(s.image, time.Minute-1, time.Minute) || !s.due(s.image, time.Minute, time.Minute) {
		t.Error("a backup is not due at its interval")
	}
	if s.due(changed, time.Second, time.Hour) || s.due(changed, changeDelay, time.Hour) || !s.due(changed, time.Second+changeDelay, time.Hour) {
		t.Error("a backup is not due 10 s after a change")
	}
}

func TestPlan(t *testing.T) {
	src := &source{file: testFile(), earlier: &file{groups: []groupState{
		{"queue", true, []position{at(orders, 0, 5), at(filter, 0, 50), at(orders, 2, 28)}}, {"deleted", false, []position{at(orders, 0, 20)}},
	}}}
	var err error
	if src.old, err = src.image(); err != nil {
		t.Fatal(err)
	}
	found := make(contents)
	for _, p := range []bucket.Partition{{Topic: orders}, {Topic: orders, Index: 2}, {Topic: kafkaproto.TopicID{9}}} {
		for _, key := range []string{p.ManifestKey(bucket.Name{Term: 2, Counter: 9}), p.ManifestKey(bucket.Name{Term: 3}), p.DataKey(bucket.Name{Term: 40}), p.Prefix() + "x"} {
			found.add(bucket.Item{Key: key})
		}
	}
	found[orders][0].pointer, found[orders][0].logStart = bucket.Pointer{State: bucket.Tiered, End: 100}, 10
	found[orders][2].pointer = bucket.Pointer{State: bucket.Tiered, End: 30}
	p, err := makePlan(src, found, meta.Empty(), testStatic(t), nil)
	if err != nil {
		t.Fatal(err)
	}
	manifest := bucket.Name{Term: 3}.String()
	topics := []meta.RestoredTopic{
		{Name: "orders", Settings: map[string]string{"retention.ms": "-1"}, Seeds: []meta.Seed{
			{Term: 40 + salvage.TermGap, Manifest: manifest, Start: 10, End: 100}, {Term: 7 + salvage.TermGap}, {Term: 40 + salvage.TermGap, Manifest: manifest, End: 30},
		}},
		{Name: "plain", Settings: map[string]string{}, Seeds: []meta.Seed{{Term: 7 + salvage.TermGap}}},
	}
	clamped := func(p position, offset kafkaproto.Offset) position { p.offset = offset; return p }
	groups := []groupState{
		{"ahead\xff", false, []position{clamped(at(orders, 0, 150), 100), clamped(at(plain, 0, 3), 0), {PartitionID: at(orders, 2, 0).PartitionID}}},
		{"queue", true, []position{clamped(at(orders, 0, 5), 10), at(filter, 0, 50), at(orders, 2, 25), {PartitionID: at(filter, 2, 0).PartitionID}}},
	}
	if !reflect.DeepEqual(p.topics, topics) || !reflect.DeepEqual(p.groups, groups) {
		t.Errorf("topics %+v\ngroups %+v", p.topics, p.groups)
	}
	text := strings.Join(slices.Concat(p.status.Lost, p.status.Changed), "\n")
	for _, want := range []string{"mirror m", "remote.storage.enable: plain", kafkaproto.TopicID{9}.String(), "retention.ms=-1, the old cluster's default: orders\n", `"ahead\xff"`} {
		if !strings.Contains(text, want) {
			t.Errorf("the notes lack %q:\n%s", want, text)
		}
	}

	found[orders][2].missing, found[orders][2].pointer.State = 1, bucket.Backup
	if _, err := makePlan(src, found, meta.Empty(), testStatic(t), nil); !isBlocked(err) {
		t.Errorf("a compacted topic lacks an object: %v", err)
	}
	if p, err := makePlan(src, found, meta.Empty(), testStatic(t), []string{"orders"}); err != nil || len(p.topics) != 1 || len(p.views) != 0 || len(p.groups) != 1 {
		t.Errorf("without orders: %+v, %v", p, err)
	}
}

// planOf plans the restore of one topic with one partition, and of a group at its offset 80.
func planOf(t *testing.T, settings, later string, s *stored) *plan {
	t.Helper()
	open := func(settings string) *source {
		f := testFile()
		f.defaults = map[string]string{"retention.ms": "604800000", "retention.bytes": "-1", "cleanup.policy": "delete"}
		f.groups = []groupState{{id: "g", positions: []position{at(orders, 0, 80)}}}
		f.records = []string{record("TOPIC", `"name":"orders","topicId":"%s","topicVersion":1,"partitions":[[0]],"config":{%s}`, orders, settings), f.records[3]}
		old, err := f.image()
		if err != nil {
			t.Fatal(err)
		}
		return &source{file: f, old: old, earlier: f}
	}
	src := open(settings)
	src.latest = open(later)
	target := meta.Empty()
	records, _, err := target.Execute(meta.InitCluster{ClusterID: seriesB}, meta.Env{Static: testStatic(t), Node: 1, BootstrapLevel: feature.Level8})
	if err == nil {
		target, err = target.Apply(records...)
	}
	if err != nil {
		t.Fatal(err)
	}
	p, err := makePlan(src, contents{orders: {0: s}}, target, testStatic(t), nil)
	if err != nil {
		t.Fatal(err)
	}
	return p
}

func TestOutdatedSettingsRemoveNothing(t *testing.T) {
	const (
		tiered  = `"remote.storage.enable":"true"`
		compact = tiered + `,"cleanup.policy":"compact"`
		acked   = tiered + `,"retention.policy":"acked","retention.acked.groups":`
		keepAll = "cleanup.policy:delete retention.bytes:-1 retention.ms:-1"
	)
	for _, c := range []struct {
		settings, later string
		state           bucket.State
		want            string
	}{
		{tiered, tiered, bucket.Tiered, ""},
		{compact, compact, bucket.Stale, ""},
		{tiered, tiered + `,"retention.ms":"5"`, bucket.Tiered, ""},
		{tiered + `,"retention.ms":"5"`, tiered, bucket.Tiered, "retention.ms:604800000"},
		{tiered + `,"retention.bytes":"5"`, tiered, bucket.Tiered, "retention.bytes:-1"},
		{tiered + `,"cleanup.policy":"compact,delete"`, compact, bucket.Backup, "retention.ms:-1"},
		{compact, tiered, bucket.Tiered, keepAll},
		{"", "", bucket.Backup, "cleanup.policy:delete remote.storage.enable:true retention.bytes:-1 retention.ms:-1"},
		{acked + `"a"`, acked + `"a"`, bucket.Tiered, ""},
		{acked + `"a"`, acked + `"a","retention.acked.delay.ms":"9"`, bucket.Tiered, "retention.acked.delay.ms:9"},
		{acked + `"a","retention.acked.delay.ms":"10"`, acked + `"a","retention.acked.delay.ms":"9"`, bucket.Tiered, ""},
		{acked + `"a"`, acked + `"a,b"`, bucket.Tiered, "retention.acked.groups:a,b"},
		{acked + `"a"`, tiered + `,"retention.ms":"-1"`, bucket.Tiered, "retention.acked.groups: retention.bytes:-1 retention.ms:-1 retention.policy:limits"},
	} {
		p := planOf(t, c.settings, c.later, &stored{pointer: bucket.Pointer{State: c.state, End: 100}})
		if got := fmt.Sprint(p.topics[0].Settings); got != "map["+c.want+"]" {
			t.Errorf("%+v: got %s", c, got)
		}
	}
}

// twoBrokers returns a cluster in which a setting is set for broker 1 alone.
func twoBrokers(t *testing.T, name, value string) *meta.Image {
	img := meta.Empty()
	for _, cmd := range []meta.Command{
		meta.InitCluster{ClusterID: seriesB},
		meta.RegisterBroker{ID: 1, Directory: "d"},
		meta.RegisterBroker{ID: 2, Directory: "e"},
		meta.AlterConfigs{Resources: []meta.AlterResource{{Type: meta.ResourceBroker, Name: "1", Ops: []meta.AlterOp{{Name: name, Value: &value}}}}},
	} {
		records, _, err := img.Execute(cmd, meta.Env{Static: testStatic(t), Node: 1, BootstrapLevel: feature.Base})
		if err == nil {
			img, err = img.Apply(records...)
		}
		if err != nil {
			t.Fatal(err)
		}
	}
	return img
}

func TestDefaultsOfABrokerThatDoesNotReport(t *testing.T) {
	img, reported := twoBrokers(t, "log.retention.ms", "-1"), map[string]string{"retention.ms": "5"}
	for _, c := range []struct {
		reports  brokerDefaults
		want     string
		complete bool
	}{
		{brokerDefaults{1: reported, 2: reported}, "5", true},
		{brokerDefaults{1: reported}, "5", false},
		{brokerDefaults{2: reported}, "-1", false},
		{brokerDefaults{1: nil, 2: reported}, "-1", false},
		{brokerDefaults{3: reported}, "", false},
	} {
		if got, complete := c.reports.merge(testStatic(t), img); got["retention.ms"] != c.want || complete != c.complete {
			t.Errorf("%v: got %v, complete %t", c.reports, got, complete)
		}
	}
}

func TestDefaultsOfSingleBrokersRemoveNothing(t *testing.T) {
	target := twoBrokers(t, "log.retention.bytes", "5")
	if got := removalDefaults(testStatic(t), target, nil, 1)["retention.bytes"]; got != "5" {
		t.Errorf("broker 1 reports retention.bytes=%s", got)
	}
	p, err := makePlan(planOf(t, "", "", new(stored)).source, nil, target, testStatic(t), nil)
	if err != nil {
		t.Fatal(err)
	}
	if got := fmt.Sprint(p.topics[0].Settings); got != "map[retention.bytes:-1]" {
		t.Errorf("the restored topic has %s", got)
	}
}

func TestKeepMost(t *testing.T) {
	all := make(map[string]string)
	for _, ms := range []string{"5", "-1", "70"} {
		keepMost(all, map[string]string{"retention.ms": ms, "retention.bytes": strings.TrimPrefix(ms, "-")})
	}
	if got := fmt.Sprint(all); got != "map[retention.bytes:70 retention.ms:-1]" {
		t.Error(got)
	}
}

func TestPositionsPrecedeReusedOffsets(t *testing.T) {
	for epoch, want := range map[kafkaproto.LeaderEpoch]kafkaproto.Offset{9: 80, 7 + salvage.TermGap: 60} {
		s := &stored{pointer: bucket.Pointer{State: bucket.Tiered, End: 100}, epochs: []bucket.Epoch{{Epoch: 2}, {Epoch: epoch, Start: 60}}}
		if got := planOf(t, "", "", s).groups[0].positions[0].offset; got != want {
			t.Errorf("epoch %d from offset 60: the position is %d, want %d", epoch, got, want)
		}
	}
}

func TestAbandonedRestoreDoesNotClaim(t *testing.T) {
	claims, now := 0, clock.NewManual(time.Unix(1000, 0))
	s := &Service{o: Options{
		Env:       host.Env{Clock: now, Config: config.NewResolver(testStatic(t))},
		Claim:     func(context.Context) error { claims++; return nil },
		FenceTime: func() time.Duration { return time.Second },
		Ownership: func() ownership.Status { return ownership.Status{State: ownership.Foreign} },
	}}
	r, state := &restorer{s: s}, meta.Restore{ClaimUntilMs: s.claimDeadline()}
	for want := 1; want <= 2; want++ { // the old owner has overwritten the first claim
		if _, err := r.claim(t.Context(), state); err != nil || claims != want {
			t.Fatalf("%d claims, %v", claims, err)
		}
		now.Advance(maxBackoff)
	}
	now.Advance(s.o.Config.Broker().Remote.Lease())
	for _, r := range []*restorer{r, {s: s}} { // the same controller, and its successor
		if _, err := r.claim(t.Context(), state); !isBlocked(err) || claims != 2 {
			t.Errorf("%d claims, %v", claims, err)
		}
	}
}

func TestSplitGroups(t *testing.T) {
	large := groupState{id: "large"}
	for n := range int32(500) {
		large.positions = append(large.positions, position{PartitionID: kafkaproto.PartitionID{Partition: n}, offset: 1, metadata: strings.Repeat("x", 4096)})
	}
	groups := append(testFile().groups, large)
	var got, want []position
	for _, request := range splitGroups(groups) {
		if size := len(appendGroups(nil, request)); size > maxRequestBytes+5000 {
			t.Errorf("a request has %d bytes", size)
		}
		for _, g := range request {
			got = append(got, g.positions...)
		}
	}
	for _, g := range groups {
		want = append(want, g.positions...)
	}
	if !slices.Equal(got, want) {
		t.Errorf("got %d positions, want %d", len(got), len(want))
	}
}
