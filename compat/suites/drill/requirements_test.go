package drill

import (
	"cmp"
	"fmt"
	"testing"
	"time"
)

const (
	// tunedLimit is the wait that the manual states for its settings, for Sluice's commands and for a hung volume.
	tunedLimit = 15 * time.Second
	// noise is the difference between two runs that one more backoff of a client explains.
	noise = 5 * time.Second
)

// result is what a requirement judges.
type result struct {
	outcome
	app app
	// onKafka is nil unless the same run has measured Kafka.
	onKafka *outcome
}

// requirement returns what is wrong with a result, or "".
type requirement func(result) string

func (f fault) judge(t *testing.T, outcomes, onKafka map[app]outcome) {
	for a, o := range outcomes {
		r := result{outcome: o, app: a}
		if k, ran := onKafka[a]; ran {
			r.onKafka = &k
		}

		if o.failed > 0 {
			t.Log(o.lastFailure)
		}
		for _, require := range f.requires {
			if wrong := require(r); wrong != "" {
				t.Errorf("%s %s: %v", a, wrong, o)
			}
		}
	}
}

func continues(r result) string {
	if r.stuck() {
		return "did not continue during the fault"
	}
	return ""
}

func noSendFails(r result) string {
	if r.failed > 0 {
		return "failed to send"
	}
	return ""
}

func noWorseThanKafka(r result) string {
	if r.onKafka == nil {
		return ""
	}

	slower := r.longest() > r.onKafka.longest()+noise
	if slower || r.failed > r.onKafka.failed {
		return fmt.Sprintf("did worse than with Kafka (%v)", r.onKafka)
	}
	return ""
}

func quickIfTuned(r result) string {
	if !r.app.has("tuned") && r.app != "sluice" {
		return ""
	}
	return cmp.Or(quick(r), noSendFails(r))
}

func quick(r result) string {
	if r.stuck() || r.longest() > tunedLimit {
		return fmt.Sprint("did not continue within ", tunedLimit)
	}
	return ""
}
