package mirror

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicelog/sluice/cmd/sluice/calls/authors"
	"github.com/sluicelog/sluice/controller/acl"
	"github.com/sluicelog/sluice/controller/coord"
	"github.com/sluicelog/sluice/controller/group"
	"github.com/sluicelog/sluice/controller/meta"
	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/kafkaproto/coverage"
	"github.com/sluicelog/sluice/kafkaproto/feature"
	"github.com/sluicelog/sluice/kafkaproto/mirrors"
)

const (
	shareType = "share"
	// coordinatorWait is how long one copy waits for coordinators that are being created, elected or loaded. They are
	// local, and the next copy continues.
	coordinatorWait = 15 * time.Second
)

var errChanged = errors.New("the mirror has changed")

// networkLock is a lock that is held across requests, with a capacity of 1. Unlike a sync.Mutex, it lets testing/synctest
// advance time while a goroutine waits for it.
type networkLock chan struct{}

func (l networkLock) Lock()   { l <- struct{}{} }
func (l networkLock) Unlock() { <-l }

// groupSync is the state of copying the offsets of the groups that this broker coordinates.
type groupSync struct {
	// running is held from reading offsets to committing them, so that older offsets never replace newer ones.
	running networkLock

	mu     sync.Mutex
	copied map[string]map[kafkaproto.TopicPartition]copiedOffset // by group
}

// clamped reports the offsets that were ahead of the copied records.
func (g *groupSync) clamped() (found notes) {
	g.mu.Lock()
	defer g.mu.Unlock()
	for id, partitions := range g.copied {
		for tp, c := range partitions {
			if c.local < c.source {
				found.warnf(tp.Topic, id, "partition %d: offset %d was clamped to %d", tp.Partition, c.source, c.local)
			}
		}
	}
	return found
}

// keepShards forgets the groups of other shards. Another broker copies those now, and what it writes would pass for
// local progress when a shard returns.
func (g *groupSync) keepShards(home *meta.Topic, shards []int32) {
	g.mu.Lock()
	defer g.mu.Unlock()
	for id := range g.copied {
		if home == nil || !slices.Contains(shards, coord.PartitionOf(id, int32(len(home.Partitions)))) {
			delete(g.copied, id)
		}
	}
}

// ledShards returns the partitions of the offsets topic that this broker leads.
func (s *Service) ledShards() (shards []int32) {
	if t := s.image.Load().Topic(group.OffsetsTopic); t != nil {
		for n := range t.Partitions {
			if s.led(t, n) != nil {
				shards = append(shards, int32(n))
			}
		}
	}
	return shards
}

// protocol reads and writes the positions of one family of groups.
type protocol interface {
	// readSource returns a group's positions in the copied partitions, and whether it has any in any topic.
	readSource(ctx context.Context, id string, found *notes) (mirrored positions, started bool, err error)
	readLocal(ctx context.Context, id string) (positions, error)
	write(ctx context.Context, id string, changes positions) error
}

// sourceGroup is a group of the source, or only a name that its settings or those of a topic use.
type sourceGroup struct {
	id         string
	listed     bool
	kind       string // in lower case; empty if it is unknown
	hasMembers bool
	configured bool // the source lists it as having settings
	acked      bool // a mirrored topic retains records for it
	settings   *kmsg.DescribeConfigsResponseResource
	positions  positions // in the copied partitions
	unread     bool      // its positions are unknown
}

// groupCopy is one copy of the groups' positions and settings.
type groupCopy struct {
	r     *runner
	m     *meta.Mirror
	final bool // a promotion follows, so pending transactional offsets are an error
	marks bool // the feature level can record what a mirror wrote
	ends  offsets
	jobs  sourceJobs
	// retryUntil ends the wait for local coordinators, by the monotonic clock.
	retryUntil time.Duration
	// groups has the groups of the source that belong to this broker's shards.
	groups map[string]*sourceGroup
	// unlisted names the shards of the source that are missing from groups, if its brokers report them.
	unlisted error
	// hasSettings is true if the source has group settings, and listsSettings if it lists the groups that use them.
	hasSettings, listsSettings bool
}

// syncGroups copies the settings and positions of the groups that belong to some shards.
func (r *runner) syncGroups(ctx context.Context, m *meta.Mirror, shards []int32, final bool) (found notes) {
	r.groups.running.Lock()
	defer r.groups.running.Unlock()
	r.groups.keepShards(r.image.Load().Topic(group.OffsetsTopic), shards)
	if m.NoGroups || len(shards) == 0 {
		r.held.positions.Reset(nil)
		return nil
	}
	c := groupCopy{r: r, m: m, final: final, marks: r.image.Load().FeatureLevel() >= feature.Level6, jobs: r.sourceJobs(ctx, m, authors.JobQuery{})}
	before, err := r.source.coordinators(ctx, m)
	if err == nil {
		err = c.list(ctx, shards)
	}
	if err == nil {
		found.fail(gapSource, "", "", cmp.Or(r.source.checkCoordinators(ctx, m, before), c.unlisted))
	}
	complete := len(found) == 0
	c.retryUntil = r.o.Clock.Steady() + coordinatorWait
	local, localErr := c.listLocal(ctx, shards)
	if err == nil && len(c.groups)+len(local) > 0 {
		err = c.readEnds(ctx)
	}
	if err != nil { // the last findings are what a forced promotion must report
		found = slices.DeleteFunc(r.groupNotes.get(), func(n mirrors.Note) bool { return n.Group == "" })
		found.fail(gapSource, "", "", errors.New("group offsets are not copied: "+textOf(err)))
		return found
	}
	r.groups.mu.Lock()
	kept := make(map[string]map[kafkaproto.TopicPartition]copiedOffset, len(c.groups))
	for id := range c.groups {
		kept[id] = r.groups.copied[id]
	}
	r.groups.copied = kept
	r.groups.mu.Unlock()
	sorted := slices.Sorted(maps.Keys(c.groups))
	for ids := range slices.Chunk(sorted, perRequest) {
		found.fail(gapSource, "", "", c.describeSettings(ctx, ids))
		found = append(found, inParallel(ctx, ids, func(id string, found *notes) {
			found.fail(gapPositions, "", id, c.readGroup(ctx, c.groups[id], found))
		})...)
	}
	found.fail(gapSource, "", "", c.offerPositions(ctx))
	for ids := range slices.Chunk(sorted, perRequest) {
		found = append(found, inParallel(ctx, ids, func(id string, found *notes) {
			found.fail(gapPositions, "", id, c.writeGroup(ctx, c.groups[id], found))
		})...)
	}
	if found.fail(gapCluster, "", "", localErr); complete {
		found = append(found, c.checkUnmatched(ctx, local)...)
	}
	return found
}

func (c *groupCopy) list(ctx context.Context, shards []int32) error {
	img := c.r.image.Load()
	home := img.Topic(group.OffsetsTopic)
	if home == nil {
		return nil
	}
	groups, err := coverage.Groups(ctx, c.r.source.Client)
	if coverage.IsGap(err) {
		c.unlisted = fmt.Errorf("the source omits groups: %w; restore its brokers, or force the promotion", err)
	} else if err != nil {
		return explain(err)
	}
	offered, err := c.r.source.apis(ctx)
	if err != nil {
		return err
	}
	configured, listsSettings, err := c.r.source.configuredGroups(ctx, offered)
	c.hasSettings, c.listsSettings, c.groups = offered.hasGroupSettings(), listsSettings, make(map[string]*sourceGroup)
	entry := func(id string) *sourceGroup {
		g := cmp.Or(c.groups[id], &sourceGroup{id: id})
		if slices.Contains(shards, coord.PartitionOf(id, int32(len(home.Partitions)))) {
			c.groups[id] = g
		}
		return g
	}
	for _, listed := range groups {
		g := entry(listed.Group)
		g.listed, g.kind = true, strings.ToLower(listed.GroupType)
		g.hasMembers = !slices.Contains([]string{"", "Empty", "Dead"}, listed.State)
	}
	for _, id := range configured {
		entry(id).configured = true
	}
	for _, t := range topicsOf(img, c.m.Name) {
		if ackedAtSource(img, t.Name) {
			for _, id := range t.Settings(c.r.o.Config).AckedGroups {
				entry(id).acked = true
			}
		}
	}
	return err
}

// readEnds finds the local high watermark of each partition for which the source's group offsets are valid.
func (c *groupCopy) readEnds(ctx context.Context) error {
	local := make(offsets)
	for _, p := range c.r.survey(ctx, surveyRequest{Mirror: c.m.Name}).Partitions {
		if p.State == mirrors.Copying || p.State == mirrors.Idle {
			local[partitionOf(p)] = kafkaproto.Offset(p.End)
		} else if c.final {
			return rejectf("%s is %s", partitionOf(p), p.State)
		}
	}
	img := c.r.image.Load()
	topics, names := topicsOf(img, c.m.Name), []string{}
	for _, t := range topics {
		names = append(names, t.Name)
	}
	remote, err := c.r.source.catalog(ctx, c.m, names)
	c.ends = make(offsets, len(local))
	for _, t := range topics {
		_, replaced := remote.topic(img.Mirrored(t.Name))
		if c.final && !t.IsView() {
			err = cmp.Or(err, replaced)
		}
		stored := img.Source(t) // a view has the offsets of its source
		for n := range int32(len(stored.Partitions)) {
			if end, ok := local[kafkaproto.TopicPartition{Topic: stored.Name, Partition: n}]; ok && replaced == nil {
				c.ends[kafkaproto.TopicPartition{Topic: t.Name, Partition: n}] = end
			}
		}
	}
	return err
}

func (c *groupCopy) protocolOf(g *sourceGroup) protocol {
	if g.kind == shareType {
		return startOffsets{c}
	}
	return committedOffsets{c}
}

// readGroup reads the positions and copies the settings, so that no consumer finds the positions without them.
func (c *groupCopy) readGroup(ctx context.Context, g *sourceGroup, found *notes) (err error) {
	var remote positions
	var started bool
	if g.listed {
		if remote, started, err = c.protocolOf(g).readSource(ctx, g.id, found); err != nil {
			g.unread = true
			return err
		}
	}
	g.positions = remote
	if related := len(remote) > 0 || g.acked; related || !started {
		found.fail(gapGroupSettings, "", g.id, c.copySettings(ctx, g, related, found))
	}
	return nil
}

func (c *groupCopy) writeGroup(ctx context.Context, g *sourceGroup, found *notes) error {
	if len(g.positions) == 0 {
		return nil
	}
	if g.hasMembers {
		found.repeatf("", g.id, "it still has members on the source; what they finish after the last copy is delivered again")
	}
	for tp := range g.positions {
		if err := c.authorizePosition(g, tp.Topic); err != nil {
			return err
		}
	}
	return c.retry(ctx, func() error { return c.copyPositions(ctx, g, found) })
}

// retry repeats a step while a local coordinator is unavailable.
func (c *groupCopy) retry(ctx context.Context, step func() error) error {
	for {
		err := step()
		if !kerr.IsRetriable(err) || c.r.o.Clock.Steady() >= c.retryUntil || !c.r.sleep(ctx, scanInterval) {
			return err
		}
	}
}

// authorizePosition checks that the owner may set a group's position. A share group can skip records that way, which
// acked retention deletes after the promotion.
func (c *groupCopy) authorizePosition(g *sourceGroup, topic string) error {
	err := cmp.Or(c.r.require(c.m, acl.Read, acl.Group(g.id)), c.r.require(c.m, acl.Read, acl.Topic(topic)))
	if t := c.r.image.Load().Topic(topic); t != nil && g.kind == shareType && slices.Contains(t.Settings(c.r.o.Config).AckedGroups, g.id) {
		err = cmp.Or(err, c.r.require(c.m, acl.Delete, acl.Topic(topic)))
	}
	return err
}

// copyPositions writes the positions of a group that differ from the source's.
func (c *groupCopy) copyPositions(ctx context.Context, g *sourceGroup, found *notes) error {
	p, id, remote := c.protocolOf(g), g.id, g.positions
	local, err := p.readLocal(ctx, id)
	if err != nil {
		return err
	}
	if !c.final {
		remote = allowedPositions(g, local, c.r.held.positions.Released(), found)
	}
	state := &c.r.groups
	state.mu.Lock()
	plan := planPositions(remote, local, c.ends, state.copied[id])
	state.mu.Unlock()
	c.reportSkips(ctx, gapAhead, id, plan.ahead, remote, found)
	if plan.doubtful {
		found.fail(gapPositions, "", id, errors.New("it is further here than on the source, and below feature level 6 the mirror cannot tell "+
			"whether it read here or was reset there; use sluice group seek to follow the source"))
	}
	if !c.r.isCurrent(c.m) {
		return errChanged
	}
	if len(plan.changes) > 0 {
		err = p.write(ctx, id, plan.changes)
	}
	switch hasMembers := errors.Is(err, kerr.UnknownMemberID) || errors.Is(err, kerr.NonEmptyGroup); {
	case hasMembers && plan.moves:
		return errors.New("its offsets are not copied, because it has members on this cluster; stop them, and wait until their sessions have expired")
	case hasMembers:
		err = nil
	case err != nil: // the write may have taken effect, and must not pass for local progress
		for tp := range plan.changes {
			delete(plan.copied, tp)
		}
	}
	state.mu.Lock()
	defer state.mu.Unlock()
	state.copied[id] = plan.copied
	return err
}
