package console

import (
	"regexp"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/sluicelog/sluice/compat/rigs/bubble"
)

var producedValues = regexp.MustCompile(`Produced <b data-values="([^"]*)"`)

// producedRates returns the samples of a page's chart of records, without its gaps.
func (d document) producedRates() (rates []float64) {
	if chart := producedValues.FindStringSubmatch(d.body); chart != nil {
		for label := range strings.SplitSeq(chart[1], "|") {
			if rate, err := strconv.ParseFloat(strings.TrimSuffix(label, "/s"), 64); err == nil {
				rates = append(rates, rate)
			}
		}
	}
	return rates
}

func TestDeadBrokerInBubble(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		c, s := startThree(t, 3)
		c.Sluice("group seek g --topic t --to start")
		c.Healthy()

		producer := c.Connect(kgo.DefaultProduceTopic("t"), kgo.RecordPartitioner(kgo.RoundRobinPartitioner()))
		var writing sync.WaitGroup
		t.Cleanup(writing.Wait)
		writing.Go(func() {
			for ; t.Context().Err() == nil; time.Sleep(time.Second / 6) {
				producer.Produce(t.Context(), &kgo.Record{}, nil)
			}
		})

		// Without one broker's samples, the rate would be 4 instead of 6.
		chartsAreSteady := func(least int) {
			t.Helper()
			for _, path := range []string{"/", "/topics/t/partitions"} {
				rates, low := s.get(path).want(200).producedRates(), 0
				for _, rate := range rates {
					if rate > 0 && rate < 5 {
						low++
					}
				}
				if len(rates) < least || low > 2 { // The producer's start and a leader's move may each lower one sample.
					t.Fatalf("%s shows the rates %v, want at least %d of about 6", path, rates, least)
				}
			}
		}

		time.Sleep(time.Minute)
		chartsAreSteady(10)
		s.get("/").lacks("omit")
		s.get("/brokers").want(200, "ms to broker ")

		c.Brokers[2].Kill()
		time.Sleep(3 * time.Second) // It is not fenced yet.
		chartsAreSteady(0)
		time.Sleep(45 * time.Second)
		chartsAreSteady(5)
		s.get("/").want(200, "The samples of broker 3 were lost", "Broker 3 is down", "under-replicated: t/0, t/1, t/2, __consumer_offsets/0",
			"Replace a dead broker")
		s.get("/brokers").want(200, "Broker 3 down").lacks("fenced")
		c.Sluice("group seek g --topic t --to start")
		for _, path := range []string{"/groups", "/groups/detail?name=g"} {
			s.get(path).want(200, "The samples of broker 3 were lost")
		}

		c.Start(3)
		time.Sleep(20 * time.Second)
		chartsAreSteady(8)
	})
}

func TestDescriptionsOfSettingsInBubble(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		_, s := startSingle(t)
		s.post("/topics-new", "name=t").want(200)
		for _, path := range []string{"/topics/t/settings?q=retention.policy", "/topics/t/settings/edit?setting=retention.policy"} {
			page := s.get(path).want(200)
			page.lacks("`")
			if !strings.Contains(page.body, "<code>sluice docs develop/queues</code>") {
				t.Errorf("%s has no code in its description: %s", path, page.text())
			}
		}
	})
}
