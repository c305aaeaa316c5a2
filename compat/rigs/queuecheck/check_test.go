package queuecheck

import (
	"fmt"
	"slices"
	"testing"
	"time"
)

func at(second int64) time.Time { return time.Unix(second, 0) }

// deliver adds a delivery whose request, response, acknowledgement and confirmation are one second apart.
func deliver(h *History, offset, second int64, ack Ack) {
	h.Deliveries = append(h.Deliveries, &Delivery{
		Position: Position{Offset: offset}, Group: "g", Value: fmt.Sprint("v", offset), Ack: ack,
		Requested: at(second), Received: at(second + 1), BrokerTime: at(second + 1), AckSent: at(second + 2), Confirmed: at(second + 3),
	})
}

// correct returns a history in which offsets 0 and 1 are accepted, 2 is rejected, 3 is exhausted and 4 is delayed.
func correct() *History {
	h := &History{Groups: []Group{{Name: "g", DeliveryLimit: 2, KeyOrder: true, Delays: true}}}
	for i, key := range []string{"a", "a", "", "b", ""} {
		h.Records = append(h.Records, Record{Position: Position{Offset: int64(i)}, Key: key, Value: fmt.Sprint("v", i)})
	}
	h.Records[4].NotBefore = at(51)
	deliver(h, 0, 10, Accept)
	deliver(h, 1, 20, Accept)
	deliver(h, 2, 10, Reject)
	deliver(h, 3, 10, Release)
	deliver(h, 4, 50, Accept)
	deliver(h, 3, 20, Release)
	h.DeadLetters = []DeadLetter{{Position{0, 2}, "g", "v2", 1}, {Position{0, 3}, "g", "v3", 2}}
	h.LogStarts = []LogStart{{Position{0, 1}, at(40)}}
	return h
}

var plantedFaults = []struct {
	name  string
	plant func(*History)
	want  []Rule
}{
	{"no fault", func(*History) {}, nil},
	{"redelivery after an unconfirmed accept", func(h *History) { h.Deliveries[4].Confirmed = time.Time{}; deliver(h, 4, 60, Accept) }, nil},
	{"fetch concurrent with the accept", func(h *History) { deliver(h, 4, 53, Release) }, nil},
	{"duplicate dead letter", func(h *History) { h.DeadLetters = append(h.DeadLetters, h.DeadLetters[0]) }, nil},
	{"key continues after an exhausted record", func(h *History) { h.Records[4].Key = "b" }, nil},
	{"group without key order", func(h *History) { h.Groups[0].KeyOrder = false; deliver(h, 1, 0, Release) }, nil},
	{"group without delays", func(h *History) { h.Groups[0].Delays = false; deliver(h, 4, 0, Release) }, nil},
	{"log start of another partition", func(h *History) { h.LogStarts[0].Position = Position{1, 9} }, nil},
	{"log start at the first unfinished record", func(h *History) { h.LogStarts[0].Offset = 4 }, nil},

	{"never delivered", func(h *History) { h.Deliveries = slices.Delete(h.Deliveries, 4, 5) }, []Rule{Finished}},
	{"lost after a release", func(h *History) { h.Deliveries[4].Ack = Release }, []Rule{Finished}},
	{"lost with its consumer", func(h *History) { h.Deliveries[4].Ack = 0 }, []Rule{Finished}},
	{"returns after an accept", func(h *History) { deliver(h, 4, 54, Accept) }, []Rule{Final}},
	{"returns after a reject", func(h *History) { deliver(h, 2, 14, Accept) }, []Rule{Final}},
	{"two of a key in flight", func(h *History) { deliver(h, 1, 10, Release) }, []Rule{KeyOrder}},
	{"key goes back", func(h *History) { h.Deliveries[0].Confirmed = time.Time{}; deliver(h, 0, 30, Accept) }, []Rule{KeyOrder}},
	{"key passes a failing record", func(h *History) { h.Records[4].Key = "b"; deliver(h, 3, 60, Release) }, []Rule{KeyOrder}},
	{"rejected without a dead letter", func(h *History) { h.DeadLetters = h.DeadLetters[1:] }, []Rule{DeadLettered}},
	{"exhausted without a dead letter", func(h *History) { h.DeadLetters = h.DeadLetters[:1] }, []Rule{DeadLettered}},
	{"dead letter of another group", func(h *History) { h.DeadLetters[0].Group = "other" }, []Rule{DeadLettered}},
	{"dead letter before the limit", func(h *History) { h.DeadLetters[1].Deliveries = 1 }, []Rule{DeadLettered}},
	{"empty dead letter", func(h *History) { h.DeadLetters[0].Value = "" }, []Rule{DeadLettered}},
	{"early", func(h *History) { h.Records[4].NotBefore = at(51).Add(time.Millisecond) }, []Rule{NotEarly}},
	{"deleted while delayed", func(h *History) { h.LogStarts[0].Offset = 5 }, []Rule{Retained}},
	{"deleted in flight", func(h *History) { h.LogStarts[0].Seen = at(11) }, []Rule{Retained}},
	{"deleted before a second group", func(h *History) {
		h.Groups = append(h.Groups, Group{Name: "idle", DeliveryLimit: 2})
	}, []Rule{Finished, Retained}},
	{"uncommitted record", func(h *History) { deliver(h, 9, 10, Accept) }, []Rule{Genuine}},
	{"changed value", func(h *History) { h.Deliveries[3].Value = "other" }, []Rule{Genuine}},
}

func TestPlantedFaults(t *testing.T) {
	for _, c := range plantedFaults {
		t.Run(c.name, func(t *testing.T) {
			h := correct()
			c.plant(h)
			slices.Reverse(h.Records)
			found := Check(h)
			var rules []Rule
			for _, v := range found {
				rules = append(rules, v.Rule)
			}
			slices.Sort(rules)
			if !slices.Equal(slices.Compact(rules), c.want) {
				t.Errorf("got %v, want rules %v", found, c.want)
			}
		})
	}
}

func TestParseDeadLetter(t *testing.T) {
	headers := map[string]string{
		"__dlq.errors.group": "g", "__dlq.errors.partition": "1", "__dlq.errors.offset": "20", "__dlq.errors.delivery.count": "3",
	}
	if got, err := ParseDeadLetter("v", headers); err != nil || got != (DeadLetter{Position{1, 20}, "g", "v", 3}) {
		t.Errorf("got %+v, %v", got, err)
	}
	delete(headers, "__dlq.errors.offset")
	if got, err := ParseDeadLetter("v", headers); err == nil {
		t.Errorf("got %+v without an offset header", got)
	}
}
