package main

import (
	"slices"
	"time"
)

// warmUpRows alternates the rows with a load of many small requests. Under a light load alone, methods reach the JVM's
// thresholds so slowly that the compilers would seem idle.
func warmUpRows(rows []deployedRow) []deployedRow {
	busy := usualRow(franzGo, 2000)
	busy.load.Partitions = 24
	busy.load.Linger = 0

	var all []deployedRow
	for pair := range slices.Chunk(rows, 2) {
		all = append(all, busy)
		all = append(all, pair...)
	}
	return all
}

// deployedWarmUp has a step for each of warmUpRows.
func deployedWarmUp(sys *system, rows []deployedRow) (steps []warmUpStep) {
	for _, row := range warmUpRows(rows) {
		steps = append(steps, func(limit time.Duration) error {
			_, err := row.within(limit).measure(sys, "")
			return err
		})
	}
	return steps
}
