package group

import (
	"fmt"
	"unicode/utf16"

	"github.com/sluicelog/sluice/controller/coord"
	"github.com/sluicelog/sluice/controller/group/internal/offsets"
	"github.com/sluicelog/sluice/controller/group/internal/shard"
	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/kafkaproto/clock"
)

// input is a request for one group, or an event for all of a shard; see the *Input types.
type input interface{ isInput() }

// Machine is the state of one partition of __consumer_offsets (coord.Machine).
type Machine struct {
	cfg     Config
	cluster cluster
	env     shard.Env
	protocols
	offsets   *offsets.Store
	sighted   sightings
	creations creations
	noted     notedStarts
	survey    survey
	recheck   []string    // groups whose subscriptions the step may have changed
	cleanup   shard.Timer // the next check for expired offsets
	sweep     shard.Timer // the next sweepCharges
	future    clock.Future[idleOffset]
	// onExpiry receives the offsets that a check has deleted. It may be nil.
	onExpiry func([]GroupStats)
	// checkTopics looks for offsets of deleted topics. It may be nil.
	checkTopics func()
	// withBounds runs then in a later step, unless the shard is unloaded or overloaded. It may be nil.
	withBounds func(partitions []kafkaproto.PartitionID, then func(Bounds))
	// limit is the allowance of the last user who was charged, and heard the group of a member that the step has charged.
	limit int64
	heard string
	// ended are the producers whose transactions have ended here lately. It is complete after the Moment since, which
	// covers transactions that ended before the machine was created (made) and entries that have expired.
	ended       map[kafkaproto.ProducerID]txnEnd
	made, since uint64
}

// NewMachine makes an empty shard.
func NewMachine(cfg Config) *Machine { return newMachine(cfg, clusterOf(&Options{})) }

func newMachine(cfg Config, c cluster) *Machine {
	m := &Machine{cfg: cfg, cluster: c, sighted: make(sightings), ended: make(map[kafkaproto.ProducerID]txnEnd)}
	m.creations = newCreations()
	m.noted = make(notedStarts)
	m.env = shard.Env{
		Topics: c.topics, Find: m.find, Changed: m.recheckSightings, Headers: m.runHeaders,
		RecordLimit: func() int { return cfg.recordLimit(c.maxMessageBytes()) },
	}
	m.offsets = offsets.New(&m.env)
	m.addProtocols()
	m.cleanup.Fire = func(*shard.Env) { m.cleanUp() }
	m.sweep.Fire = m.sweepCharges
	m.survey.retry.Fire = func(*shard.Env) { m.survey.repeat() }
	return m
}

// Step implements coord.Machine.
func (m *Machine) Step(now coord.Now, to coord.Ticket, in input, e *coord.Effects[any]) {
	m.env.Now, m.env.Out = now, e
	m.followImage()
	m.resolveConflicts()
	switch in := in.(type) {
	case stepInput:
		written := len(e.Entries)
		if in(m, to); m.heard != "" && len(e.Entries) > written {
			m.chargeAssignment(m.heard, m.assignmentBytes(m.heard))
		}
		m.heard = ""
	case *commitInput:
		m.commit(to, in)
	case *fetchInput:
		m.fetch(to, in)
	case *deleteOffsetsInput:
		m.deleteOffsets(to, in)
	case *describeInput:
		m.describe(to, in)
	case *listInput:
		m.list(to, in)
	case *dropOffsetsInput:
		m.dropOffsets(to, in)
	case *endTxnInput:
		m.endTxn(to, in)
	default:
		panic(fmt.Sprintf("group machine: input %T", in))
	}
	m.updateSightings()
	m.env.EndStep()
}

// Tick implements coord.Machine.
func (m *Machine) Tick(now coord.Now, e *coord.Effects[any]) {
	m.env.Now, m.env.Out = now, e
	m.followImage()
	m.resolveConflicts()
	m.env.Rebalances.Late = m.Deadline() < now.Steady-pausedMs
	for t := m.env.Timers.Due(now.Steady); t != nil; t = m.env.Timers.Due(now.Steady) {
		t.Fire(&m.env)
	}
	m.updateSightings()
	m.env.EndStep()
}

// Deadline implements coord.Machine.
func (m *Machine) Deadline() int64 {
	return m.env.Timers.Next()
}

// Apply implements coord.Machine.
func (m *Machine) Apply(r *coord.Record) error {
	if offsets.IsKey(r.Key) {
		if err := m.offsets.Apply(r); err != nil || r.Value != nil {
			return err
		}
		return m.replayClaim(r)
	}
	k, err := shard.DecodeKey(r.Key)
	if err != nil {
		return err
	}
	if err := m.protocol(k.Owner()).Apply(k, r.Value); err != nil {
		return fmt.Errorf("group %q: %w", k.Group, err)
	}
	m.env.Replayed(k.Group, r, membershipBytes+len(r.Value))
	if k.Name == "" {
		m.replayRuns(k.Group, r)
	}
	return nil
}

// ApplyMarker implements coord.Machine.
func (m *Machine) ApplyMarker(mk coord.Marker) {
	m.since = max(m.since, m.made)
	m.offsets.ApplyMarker(mk)
}

// Loaded implements coord.Machine.
func (m *Machine) Loaded(now coord.Now) {
	m.env.Now = now
	m.env.Timers.Set(&m.cleanup, now.Steady+m.cfg.RetentionCheckMs)
	for _, p := range m.all {
		p.Loaded()
	}
	m.findConflicts()
	m.dropUnendedRuns()
	m.followImage()
	for _, id := range m.sortedGroups() {
		m.recheckSightings(id)
	}
	m.updateSightings()
	m.resumeOffers()
	m.releaseCharges(m.allAbandoned())
	m.sweepCharges(&m.env)
	if m.checkTopics != nil {
		m.checkTopics()
	}
}

// javaLen is the length of a string as Java counts it: UTF-16 units.
func javaLen(s string) int {
	n := 0
	for _, r := range s {
		n += utf16.RuneLen(r)
	}
	return n
}
