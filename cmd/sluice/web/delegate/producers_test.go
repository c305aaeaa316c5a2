package delegate

import (
	"strconv"
	"testing"

	"github.com/sluicelog/sluice/controller/coord"
)

func TestIdleProducerNeverRepeatsAnEpoch(t *testing.T) {
	var p idleProducers
	last := coord.Producer{ID: 7}
	for {
		p.put("alice", last)
		if _, found := p.take("bob"); found {
			t.Fatal("another user got the producer id")
		}
		next, found := p.take("alice")
		if !found {
			break
		}
		if _, twice := p.take("alice"); twice || next.ID != last.ID || next.Epoch <= last.Epoch {
			t.Fatalf("after %v: got %v, twice: %v", last, next, twice)
		}
		last = next
	}
	if last.Epoch != maxReusedEpoch {
		t.Errorf("the id was retired at epoch %d", last.Epoch)
	}
}

func TestIdleProducersAreBounded(t *testing.T) {
	var p idleProducers
	for user := range maxIdleProducers + 1 {
		p.put(strconv.Itoa(user), coord.Producer{ID: 1})
	}

	_, oldest := p.take("0")
	_, second := p.take("1")
	if oldest || !second {
		t.Errorf("the oldest is kept: %v; the second is kept: %v", oldest, second)
	}
}
