package producers

import "fmt"

// Requirement returns what is wrong with a result, or "".
type Requirement func(Result) string

// Violations returns a sentence for each requirement that a client's result does not meet.
func (results Results) Violations(requirements ...Requirement) (wrong []string) {
	for _, r := range results {
		for _, require := range requirements {
			if what := require(r); what != "" {
				wrong = append(wrong, r.Name+" "+what)
			}
		}
	}
	return wrong
}

// LosesAtMost limits the records that a producer with these acks loses. It exempts a client that drops records itself.
func LosesAtMost(limit int, acks Acks) Requirement {
	return func(r Result) string {
		if r.Acks != acks || r.DropsRecords || r.Lost <= limit {
			return ""
		}
		return fmt.Sprintf("lost %d of %d records with acks=%d, and may lose %d", r.Lost, r.Sent, acks, limit)
	}
}

// LosesNothing is LosesAtMost with a limit of 0.
func LosesNothing(acks Acks) Requirement { return LosesAtMost(0, acks) }

// RepeatsNothing requires that a producer with these acks stores no record twice.
func RepeatsNothing(acks Acks) Requirement {
	return func(r Result) string {
		if r.Acks != acks || r.Repeated == 0 {
			return ""
		}
		return fmt.Sprintf("repeated %d records with acks=%d", r.Repeated, acks)
	}
}

// IdempotenceHolds requires that an idempotent producer stores its records once and in order.
func IdempotenceHolds(r Result) string {
	if !r.Idempotent || r.Repeated+r.Reordered == 0 {
		return ""
	}
	return fmt.Sprintf("repeated %d and reordered %d records despite idempotence", r.Repeated, r.Reordered)
}
