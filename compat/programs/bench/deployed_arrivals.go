package main

import (
	"bufio"
	"errors"
	"fmt"
	"io"
	"slices"
	"strconv"
	"strings"
	"time"
)

const notArrived time.Duration = -1

// arrivals is what an application has reported. Times count from the start of its schedule.
type arrivals struct {
	rate       int
	at         []time.Duration // the first arrival of each record
	missing    int
	duplicates int
	batches    []time.Duration
}

func newArrivals(records int64, rate int) *arrivals {
	return &arrivals{rate: rate, at: slices.Repeat([]time.Duration{notArrived}, int(records)), missing: int(records)}
}

// read consumes an application's output until every record has arrived, or the output ends. It calls started when the
// schedule starts, and copies the lines of the client's own log to other.
func (a *arrivals) read(output io.Reader, started func(), other io.Writer) error {
	lines := bufio.NewReader(output)
	for a.missing > 0 {
		text, err := lines.ReadString('\n')
		if errors.Is(err, io.EOF) { // A killed application may leave a part of a line.
			return nil
		}
		if err != nil {
			return err
		}

		switch words := strings.Fields(text); {
		case text == "start\n":
			started()
		case len(words) == 3 && words[0] == "arrived":
			err = a.noteRecord(words[1], words[2])
		case len(words) == 2 && words[0] == "batch":
			err = a.noteBatch(words[1])
		default:
			fmt.Fprint(other, text)
		}
		if err != nil {
			return fmt.Errorf("the application printed %q: %w", text, err)
		}
	}
	return nil
}

func (a *arrivals) noteRecord(micros, number string) error {
	at, err := time.ParseDuration(micros + "us")
	if err != nil {
		return err
	}
	n, err := strconv.Atoi(number)
	if err != nil {
		return err
	}

	switch {
	case n < 0 || n >= len(a.at):
		return fmt.Errorf("only %d records were sent", len(a.at))
	case a.at[n] != notArrived:
		a.duplicates++
	default:
		a.at[n] = at
		a.missing--
	}
	return nil
}

func (a *arrivals) noteBatch(micros string) error {
	at, err := time.ParseDuration(micros + "us")
	a.batches = append(a.batches, at)
	return err
}

// keepsUp is the share of its records that a system must deliver during the measurement, or within slack after it.
const (
	keepsUp = 0.99
	slack   = time.Second
)

// summarize describes the records that were due in [from, to). A missing record counts as if it had arrived at ended.
func (a *arrivals) summarize(from, to, ended time.Duration) delivery {
	var latencies []float64
	delivered := 0
	timely := 0
	for n, at := range a.at {
		if at >= from && at < to {
			delivered++
		}

		due := dueAfter(int64(n), a.rate)
		if due < from || due >= to {
			continue
		}
		if at == notArrived {
			at = ended
		} else if at < to+slack {
			timely++
		}
		latencies = append(latencies, float64(at-due)/float64(time.Millisecond))
	}
	slices.Sort(latencies)

	batches := 0
	for _, at := range a.batches {
		if at >= from && at < to {
			batches++
		}
	}

	seconds := (to - from).Seconds()
	return delivery{
		RecordsPerSecond: float64(delivered) / seconds,
		BatchesPerSecond: float64(batches) / seconds,
		P50:              quantile(latencies, 0.5),
		P99:              quantile(latencies, 0.99),
		Behind:           float64(timely) < keepsUp*float64(len(latencies)),
		Missing:          a.missing,
		Duplicates:       a.duplicates,
	}
}
