package producers

import (
	"fmt"
	"slices"
	"testing"
)

func TestCount(t *testing.T) {
	const end = 4 * keys
	reported := newReports([]string{"t"})
	for n := range end - 1 {
		reported.note(fmt.Sprint("t sent ", n))
	}
	if reported.cover(end) == nil {
		t.Error("the reports cover a record without an outcome")
	}
	for _, line := range []string{"t read 239", "other sent 239", "t sent soon", "t sent"} {
		if reported.note(line) {
			t.Errorf("%q counts as a report", line)
		}
	}
	reported.note("t failed 239 timed out")
	if err := reported.cover(end); err != nil {
		t.Error(err)
	}

	// Records 5 and 6 are lost, and the failed one is absent too. The keys 0 and 1 are placed below.
	var stored logs
	for n := range end - 1 {
		if n%keys > 1 && n != 5 && n != 6 {
			stored[0] = append(stored[0], n)
		}
	}
	stored[1] = []int{0, 120, 60, 0, 120, 180, end, end} // Only 60 is reordered, and the last two do not count.
	stored[2] = []int{61, 181}
	stored[3] = []int{1, 121, 61} // Partitions have no order between them, but a copy in another is repeated.

	want := Result{Sent: end - 1, Failed: 1, Lost: 2, Repeated: 3, Reordered: 1, LastFailure: "t failed 239 timed out"}
	if got := count(Client{}, reported.of("t"), stored, end); got != want {
		t.Errorf("got %+v, want %+v", got, want)
	}
}

func TestRequirementsSelectTheirClients(t *testing.T) {
	var results Results
	for _, c := range clients {
		results = append(results, Result{Client: c, Sent: 9, Lost: 2, Repeated: 1})
	}

	got := results.Violations(LosesNothing(AcksAll), LosesAtMost(2, Acks1), LosesAtMost(1, Acks0), RepeatsNothing(Acks1), IdempotenceHolds)
	want := []string{
		"java lost 2 of 9 records with acks=-1, and may lose 0",
		"java repeated 1 and reordered 0 records despite idempotence",
		"franz-go lost 2 of 9 records with acks=-1, and may lose 0",
		"franz-go repeated 1 and reordered 0 records despite idempotence",
		"librdkafka lost 2 of 9 records with acks=-1, and may lose 0",
		"sarama repeated 1 records with acks=1",
		"aiokafka repeated 1 records with acks=1",
		"kafka-go lost 2 of 9 records with acks=0, and may lose 1",
	}
	if !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}
