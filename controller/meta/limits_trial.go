package meta

import (
	"maps"
	"slices"

	"github.com/sluicelog/sluice/controller/config"
	"github.com/sluicelog/sluice/controller/limit"
)

// TryLimits judges changes as if they were made one after another. Dry runs of single requests cannot do that, because each
// has the whole remainder of a total.
func (i *Image) TryLimits(env Env, planned []limit.Planned) limit.Trial {
	trial := limit.Trial{Rejected: make(map[string]error)}
	if i.limits.Len() == 0 {
		return trial
	}

	e := i.newExecution(env)
	after := make(map[string]limit.Topic)
	for t := range i.Limited("") {
		after[t.Name] = t.judged()
	}
	for _, p := range planned {
		next := e.planned(p)
		if err := e.admit(i.Topic(p.Name), next); err != nil {
			trial.Rejected[p.Name] = err
		} else if i.Topic(p.Name) != nil && isLimited(p.Name, next.Config) {
			after[p.Name] = next
		}
	}

	trial.Breaches = e.limitChecker().Excesses()
	for _, name := range slices.Sorted(maps.Keys(after)) {
		trial.Breaches = append(trial.Breaches, e.limitChecker().Breaches(after[name])...)
	}
	return trial
}

func (e *execution) planned(p limit.Planned) limit.Topic {
	settings := make(map[string]string, len(p.Config))
	for name, value := range p.Config {
		if canonical, err := config.CanonicalTopic(name, value); err == nil { // The request's own dry run reports the others.
			settings[name] = canonical
		}
	}

	if t := e.image.Topic(p.Name); t != nil {
		next := t.judged()
		next.Partitions = max(next.Partitions, int(p.Partitions))
		next.Config = changed(t.Config, settings, nil)
		if p.Replicas > 0 {
			next.Replicas = int(p.Replicas)
		}
		return next
	}

	next := limit.Topic{Name: p.Name, Partitions: int(p.Partitions), Replicas: int(p.Replicas), Config: settings}
	if tiered, err := e.newTiering(p.Name, settings); err == nil {
		next.Config = tiered
	}
	if next.Partitions < 1 {
		next.Partitions = int(e.number("num.partitions"))
	}
	if next.Replicas < 1 {
		next.Replicas, _ = e.replication(NewTopic{Replication: -1}, false) // With an error, no topic can be created.
	}
	if p.Replicas < 1 && e.isProvisional(next.Replicas) {
		next.Replicas = safeReplication
	}
	return next
}
