package group

import (
	"encoding/binary"
	"math"
	"slices"

	"github.com/sluicelog/sluice/controller/coord"
	"github.com/sluicelog/sluice/kafkaproto/batch"
	"github.com/sluicelog/sluice/kafkaproto/clock"
	"github.com/sluicelog/sluice/kafkaproto/feature"
)

const (
	// runsHeader is the key of a header of each record of a group as a whole (feature level 14). It has the three int64 of each run.
	runsHeader = "runs"
	runBytes   = 24
	// maxRuns bounds that header for a group that restarts again and again while topics are created. The latest runs stay.
	maxRuns = 8

	stillRunning = math.MaxInt64
)

// run is a time in which a group had members. It covers the metadata versions above after, up to and including through.
type run struct {
	after, through int64
	sinceMs        int64
}

// covers also compares the times, because a coordinator that is cut off from the controller begins a run with an old version.
func (r run) covers(c creation) bool {
	return r.after < c.version && c.version <= r.through && c.atMs >= r.sinceMs-clock.MaxSkew.Milliseconds()
}

// isUseless reports whether a run has ended, and covers no new topic.
func (b *creations) isUseless(r run) bool {
	if r.through == stillRunning {
		return false
	}

	for _, created := range b.topics {
		if r.covers(created) {
			return false
		}
	}
	return true
}

func (b *creations) setRuns(group string, runs []run) {
	if len(runs) == 0 {
		delete(b.runs, group)
		return
	}
	b.runs[group] = runs[max(len(runs)-maxRuns, 0):]
}

// followMembers begins or ends a group's run.
func (m *Machine) followMembers(group string) {
	b := &m.creations
	runs := b.runs[group]
	last := len(runs) - 1

	switch wasRunning := last >= 0 && runs[last].through == stillRunning; {
	case m.consumes(group) == wasRunning:
	case wasRunning:
		runs[last].through = b.image.Version()
		b.setRuns(group, slices.DeleteFunc(runs, b.isUseless))
	default:
		b.setRuns(group, append(runs, run{after: b.image.Version(), through: stillRunning, sinceMs: m.env.Now.Wall}))
	}
}

// runHeaders implements shard.Env.Headers.
func (m *Machine) runHeaders(group string) []batch.RecordHeader {
	if m.cluster.o.Image().FeatureLevel() < feature.Level14 || m.share.Group(group) != nil {
		return nil
	}

	m.followMembers(group)
	var value []byte
	for _, r := range m.creations.runs[group] {
		for _, n := range []int64{r.after, r.through, r.sinceMs} {
			value = binary.BigEndian.AppendUint64(value, uint64(n))
		}
	}
	return []batch.RecordHeader{{Key: runsHeader, Value: value}}
}

// replayRuns follows a record of a group as a whole. One without the header precedes level 14, and so every creation.
func (m *Machine) replayRuns(group string, r *coord.Record) {
	value, found := headerOf(r, runsHeader)
	switch {
	case m.find(group) == nil:
		m.creations.setRuns(group, nil)
	case r.Value == nil:
	case !found:
		m.creations.setRuns(group, []run{{through: stillRunning}})
	default:
		m.creations.setRuns(group, decodeRuns(value))
	}
}

func decodeRuns(value []byte) (runs []run) {
	for ; len(value) >= runBytes; value = value[runBytes:] {
		field := func(i int) int64 { return int64(binary.BigEndian.Uint64(value[8*i:])) }
		runs = append(runs, run{after: field(0), through: field(1), sinceMs: field(2)})
	}
	return runs
}

// dropUnendedRuns drops the replayed runs that have neither an end nor members, because their end is unknown.
func (m *Machine) dropUnendedRuns() {
	for group, runs := range m.creations.runs {
		if !m.consumes(group) {
			m.creations.setRuns(group, slices.DeleteFunc(runs, func(r run) bool { return r.through == stillRunning }))
		}
	}
}

func headerOf(r *coord.Record, key string) (value []byte, found bool) {
	for _, h := range r.Headers {
		if h.Key == key {
			return h.Value, true
		}
	}
	return nil, false
}
