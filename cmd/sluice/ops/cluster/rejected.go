package cluster

import (
	"slices"

	"github.com/sluicelog/sluice/cmd/sluice/calls/health"
)

// noteRejected corrects the report for the brokers that look down, but that the others reach and reject. Such a broker
// runs, so a restart alone does not help. The reported problem has the remedy.
func (r *HealthReport) noteRejected(v *View, byBroker reported) {
	known := *v // Another goroutine may be reading the view.
	known.Brokers = slices.Clone(v.Brokers)

	found := false
	for i := range known.Brokers {
		b := &known.Brokers[i]
		at := slices.IndexFunc(r.Degraded, func(s Symptom) bool { return s.Kind == "broker_"+Fenced && slices.Contains(s.Brokers, b.ID) })
		if at >= 0 && len(byBroker.sources(health.PeerRejected(b.ID))) > 0 {
			found = true
			b.Problem = "" // This marks a fenced broker that runs.
			r.Degraded[at] = known.brokerSymptoms(b)[0]
		}
	}
	if !found {
		return
	}

	outdated := v.brokerAdvice()
	others := slices.DeleteFunc(r.Todo, func(action string) bool { return slices.Contains(outdated, action) })
	r.Todo = append(known.brokerAdvice(), others...)
}
