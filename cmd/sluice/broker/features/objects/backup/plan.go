package backup

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"math"
	"math/rand/v2"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/sluicelog/sluice/cmd/sluice/broker/access/authz"
	"github.com/sluicelog/sluice/cmd/sluice/internal/wording"
	"github.com/sluicelog/sluice/controller/config"
	"github.com/sluicelog/sluice/controller/meta"
	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/kafkaproto/feature"
	"github.com/sluicelog/sluice/kafkaproto/restore"
	"github.com/sluicelog/sluice/log/bucket"
	"github.com/sluicelog/sluice/log/salvage"
)

// source is a backup that was read and checked.
type source struct {
	*file
	old *meta.Image
	// earlier supplies the positions. It is the backup itself if there is no older one.
	earlier *file
	// latest is the newest readable backup of the series, if that is a later one. Only a plan has it.
	latest *source
	// drill is true if the plan is for a cluster like this one, but empty.
	drill bool
	// chosen is true if the operator has named the backup.
	chosen bool
	// ofTopic is true if the cluster restores one topic from its own backup.
	ofTopic bool
}

// skipAdvice says how an operator gives up a topic that cannot be restored.
func (src *source) skipAdvice(topic string) string {
	if src.ofTopic {
		return "choose another backup"
	}
	return "pass --exclude-topic " + topic
}

// openSource reads a backup, and the first readable one of the candidates for its positions.
func (s *Service) openSource(ctx context.Context, n name, candidates func(*file) catalog) (src *source, err error) {
	src = new(source)
	err = s.retry(ctx, func() (err error) { src.file, err = readBackup(ctx, s.watched(), n); return err })
	if err == nil {
		src.old, err = src.image()
	}
	if unreadable(err) {
		return nil, blockedf("%v; --backup selects another one from sluice remote backups", err)
	} else if err != nil {
		return nil, err
	}
	if err := s.o.Controller.Image().FeatureLevel().Require(src.old.FeatureLevel(), "The backup"); err != nil {
		return nil, err
	}
	for _, e := range candidates(src.file) {
		err = s.retry(ctx, func() (err error) { src.earlier, err = readBackup(ctx, s.watched(), e.name); return err })
		if !unreadable(err) {
			return src, err
		}
	}
	src.earlier = src.file
	return src, nil
}

// plan is everything that a restore creates.
type plan struct {
	*source
	status restore.Status
	topics []meta.RestoredTopic
	views  []*meta.Topic
	groups []groupState
	// inherited and ownUsers are those of meta.Restore.
	inherited int64
	ownUsers  []string
	// losses need the operator's consent (R10), and the partitions in replaced a new manifest.
	losses   noteList
	replaced map[bucket.Partition]*stored
}

// choices are the operator's options for a plan.
type choices struct {
	exclude           []string
	acceptLoss, drill bool
	// chosen is true if the operator has named the backup. The restore then undoes later deletions (R15).
	chosen bool
	// authorize, unless nil, checks the client's access to the topics before they are planned.
	authorize func(topics []*meta.Topic) error
}

// newPlan reads the bucket and changes nothing.
func (s *Service) newPlan(ctx context.Context, backups catalog, n name, c choices) (*plan, error) {
	exclude := c.exclude
	src, err := s.openSource(ctx, n, backups.forPositions)
	if err != nil {
		return nil, err
	}
	for _, topic := range exclude {
		if src.old.Topic(topic) == nil {
			return nil, kafkaproto.Faultf(kerr.ResourceNotFound, "backup %d has no topic %.260q to exclude", n.sequence, topic)
		}
	}
	series := backups.of(n.series)
	if src.latest, err = s.openLatest(ctx, series.filter(func(e entry) bool { return e.sequence > n.sequence })); err != nil {
		return nil, err
	}
	src.drill = c.drill
	src.chosen = c.chosen
	found, err := s.listUnder(ctx, topicsPrefix)
	if err == nil {
		err = s.dateUnknown(ctx, found, src.old)
	}
	if err != nil {
		return nil, err
	}
	topics := slices.DeleteFunc(slices.Collect(src.old.Topics()), func(t *meta.Topic) bool { return slices.Contains(exclude, t.Name) })
	if c.authorize != nil {
		if err := c.authorize(topics); err != nil {
			return nil, err
		}
	}
	found.expect(src)
	var chosen *source
	if c.chosen {
		chosen = src
	}
	if err := s.readManifests(ctx, found, topics, chosen); err != nil {
		return nil, err
	}
	p, err := makePlan(src, found, s.o.Controller.Image(), s.o.Config.Static(), exclude)
	if err != nil {
		return nil, err
	}
	if len(p.losses) > 0 && !c.acceptLoss {
		return nil, blockedf("the restore would leave out %s; %s", strings.Join(p.losses.lines(), "; and "), p.advice())
	}
	for _, e := range series {
		p.inherited = max(p.inherited, e.sequence)
	}
	// Two clusters that restore one backup must not share terms, because a leader recognizes its own uploads by them.
	skip := rand.Uint64N(salvage.TermGap / 2)
	for _, t := range p.topics {
		for n := range t.Seeds {
			t.Seeds[n].Term += skip
		}
	}
	return p, nil
}

// These losses are only possible ones, which a backup below feature level 8 cannot rule out.
const (
	unnamedObjects = "objects of compacted partitions that no manifest names, as after an unfinished upload"
	earlierValues  = "the earlier values of keys that a partly uploaded transaction has updated"
)

// laterTopics is a loss that --exclude-topic cannot remove, because the backup has no name for them.
const laterTopics = "topics that were created after the backup, whose objects stay in the bucket"

// advice returns what an operator can do about the losses.
func (p *plan) advice() string {
	at := slices.IndexFunc(p.losses, func(n note) bool { return n.text == laterTopics })
	if at < 0 {
		return objectAdvice(p.losses)
	}

	advice := "no backup in the bucket has all those topics; repeat the copy if the bucket is one, or else pass --accept-loss"
	if p.latest != nil && p.latest.hasTopicIDs(p.losses[at].subjects) {
		advice = fmt.Sprintf("backup %d has those topics; restore that one, or pass --accept-loss", p.latest.sequence)
	}
	if others := slices.Delete(slices.Clone(p.losses), at, at+1); len(others) > 0 {
		advice += "; for the other losses, " + objectAdvice(others)
	}
	return advice
}

func (src *source) hasTopicIDs(ids []string) bool {
	return !slices.ContainsFunc(ids, func(text string) bool {
		id, err := kafkaproto.ParseTopicID(text)
		return err != nil || src.old.TopicByID(id) == nil
	})
}

func objectAdvice(losses noteList) string {
	const accept = "pass --accept-loss or --exclude-topic"
	if slices.ContainsFunc(losses, func(n note) bool { return n.text != unnamedObjects && n.text != earlierValues }) {
		return "wait for the objects or put them back, or " + accept
	}
	return "no object is known to be missing, and an intact bucket from before feature level 8 can look like this; " +
		"unless it is an unfinished copy, " + accept
}

// openLatest reads the newest readable one of some backups, or returns nil.
func (s *Service) openLatest(ctx context.Context, backups catalog) (*source, error) {
	for _, e := range slices.Backward(backups) {
		src := new(source)
		err := s.retry(ctx, func() (err error) { src.file, err = readBackup(ctx, s.watched(), e.name); return err })
		if err == nil {
			src.old, err = src.image()
		}
		if !unreadable(err) {
			return src, err
		}
	}
	return nil, nil
}

// planner adapts a backup to the new cluster.
type planner struct {
	plan
	target *meta.Image
	layers *config.Layers // of the new cluster after the restore
	notes  notes
	// brokerDefaults are the values of removalSettings on each of its brokers.
	brokerDefaults []map[string]string
	// reportedDefaults, unless nil, are those values as the brokers have reported them, merged like those of a backup.
	reportedDefaults map[string]string
}

// newPlanner takes the cluster-wide settings that apply after the restore.
func newPlanner(src *source, target *meta.Image, static *config.Static, settings map[string]string) *planner {
	p := &planner{plan: plan{source: src, replaced: make(map[bucket.Partition]*stored)}, target: target, layers: config.NewLayers(static, settings, nil)}
	for _, n := range target.Brokers() {
		p.brokerDefaults = append(p.brokerDefaults, removalDefaults(static, target, settings, n.ID))
	}
	return p
}

func makePlan(src *source, found contents, target *meta.Image, static *config.Static, exclude []string) (*plan, error) {
	if src.old.ACLs().Len() > 0 && static.LacksAuthorizerChoice() {
		return nil, kafkaproto.Faultf(kerr.SecurityDisabled, "the backup has ACLs, but %s is not set on this cluster: %s; then restart its nodes",
			config.AuthorizerKey, authz.UnenforcedRemedy(config.AuthorizerKey))
	}

	settings := make(map[string]string)
	maps.Copy(settings, src.old.BrokerConfig(""))
	maps.Copy(settings, target.BrokerConfig(""))
	p := newPlanner(src, target, static, settings)
	for t := range src.old.Topics() {
		switch {
		case slices.Contains(exclude, t.Name) || slices.Contains(exclude, src.old.Source(t).Name):
			p.notes.lose("excluded topics and their views, whose objects stay in the bucket", t.Name)
		case t.IsView():
			p.views = append(p.views, t)
		default:
			if err := p.addTopic(t, found[t.ID]); err != nil {
				return nil, err
			}
		}
	}
	p.checkUploads(found, func(t *meta.Topic) bool { return !slices.Contains(exclude, t.Name) })
	if src.chosen {
		p.noteDeleted(found)
	}
	p.noteUnknown(found)
	p.addPositions(found)
	p.noteCollisions(static)
	p.summarize()
	return &p.plan, nil
}

func (p *planner) addPositions(found contents) {
	var clamped []string
	p.groups, clamped = restoredPositions(p.source, found, p.topics, p.views)
	for _, id := range clamped {
		p.notes.change("groups with positions outside the restored offsets, which move to the nearest one", fmt.Sprintf("%.260q", id))
	}
}

// noteUnknown lists the topics in the bucket that the backup lacks.
func (p *planner) noteUnknown(found contents) {
	later := make(map[string]bool)
	for id, partitions := range found {
		for _, s := range partitions {
			if p.old.TopicByID(id) == nil {
				named := p.latest != nil && p.latest.old.TopicByID(id) != nil // unlike the times, that holds with any clock
				copying := p.old.RestoreUsing(id) != nil                      // without a manifest, no client has written to it
				later[id.String()] = later[id.String()] || named || s.writtenMs >= p.timeMs || (len(s.manifests) == 0 && s.modifiedMs >= p.timeMs && !copying)
			}
		}
	}
	for _, id := range slices.Sorted(maps.Keys(later)) {
		if later[id] {
			p.losses.add(laterTopics, id)
		} else {
			p.notes.lose("topics that were deleted or left out before the backup, whose objects stay in the bucket", id)
		}
	}
}

func (p *planner) addTopic(t *meta.Topic, found map[int32]*stored) error {
	topic := meta.RestoredTopic{Name: t.Name, Settings: make(map[string]string)}
	tiered := t.Config[config.RemoteEnableKey] == "true"
	count, uploaded := len(t.Partitions), false
	for index, s := range found {
		if s.pointer.State != bucket.Off && int(index) < len(t.Partitions)+meta.MaxPartitionsPerCommand {
			count, uploaded = max(count, int(index)+1), true
		}
	}
	p.keepDefaults(t, topic.Settings)
	if uploaded {
		p.keepRecords(t, found, topic.Settings)
	}
	switch {
	case tiered && !uploaded:
		p.notes.lose("the records, if any, of tiered topics that have no upload in the bucket", t.Name)
	case !tiered && !uploaded:
		p.notes.lose("the records of topics without "+config.RemoteEnableKey, t.Name)
	case !tiered:
		topic.Settings[config.RemoteEnableKey] = "true"
		p.notes.change("topics that get "+config.RemoteEnableKey+"=true, because the bucket has their records", t.Name)
	}
	if count > len(t.Partitions) {
		p.notes.change("topics that get the partitions which were added after the backup", t.Name)
	}
	if replicas := p.target.MaxReplication(); replicas < len(t.Partitions[0].Replicas) {
		p.notes.change(fmt.Sprintf("topics whose replication factor falls to %d, the number of brokers", replicas), t.Name)
	}
	for index := range int32(count) {
		s := found[index]
		if s == nil {
			s = new(stored)
		}
		seed, err := p.seedOf(t, index, s)
		if err != nil {
			return err
		}
		topic.Seeds = append(topic.Seeds, seed)
	}
	p.topics = append(p.topics, topic)
	return nil
}

func (p *planner) seedOf(t *meta.Topic, index int32, s *stored) (meta.Seed, error) {
	tp := kafkaproto.TopicPartition{Topic: t.Name, Partition: index}
	before := max(s.term, uint64(max(p.epoch, 0)))
	if before > math.MaxInt32-2*salvage.TermGap {
		return meta.Seed{}, blockedf("the leader epochs of %s are exhausted; %s", tp, p.skipAdvice(t.Name))
	}
	seed := meta.Seed{Term: before + salvage.TermGap, Start: s.pointer.End, End: s.pointer.End}
	if s.loss != "" {
		p.losses.add("uploaded records", fmt.Sprintf("%s (%s)", tp, s.loss))
	}
	if s.unfinished && p.old.FeatureLevel() < feature.Level8 { // the backup cannot show whether their manifest is lost
		p.losses.add(unnamedObjects, tp.String())
	}
	if s.skipped {
		p.notes.lose("the records of an unfinished upload that does not adjoin the earlier ones", tp.String())
	}
	u := p.uploads[kafkaproto.PartitionID{Topic: t.ID, Partition: index}]
	passed := u.passed(t, s) && p.target.FeatureLevel() >= feature.Level9 // an earlier release would seed the manifest's offsets
	if passed {
		seed.Start, seed.End = u.start, u.start
	}
	if s.pointer.State == bucket.Off {
		return seed, nil
	}
	if s.split && s.pointer.State != bucket.Tiered && p.old.FeatureLevel() < feature.Level8 { // an earlier release may have compacted them
		p.losses.add(earlierValues, tp.String())
	}
	if s.replacement != nil {
		p.replaced[bucket.Partition{Topic: t.ID, Index: index}] = s
	}
	if s.rebuilt {
		p.notes.change("partitions whose manifest is rebuilt from their objects, which may have deleted records", tp.String())
	}
	if s.split {
		p.notes.lose("committed transactions that may be only partly uploaded, and are aborted in these partitions", p.splitSubject(tp, s))
	}
	if seed.Reused = s.reused(p.epoch); s.pointer.State == bucket.Stale {
		p.notes.lose("the records since the backup of a compacted partition became stale", tp.String())
	}
	seed.Manifest, seed.CRC, seed.UploadedMs = s.newest.String(), s.pointer.CRC, s.writtenMs
	switch download := s.pointer.State != bucket.Tiered; {
	case passed:
		return seed, nil
	case s.missing > 0 && download:
		return seed, blockedf("the bucket lacks %s of %s; put them back, or %s", wording.Count(int64(s.missing), "object"), tp, p.skipAdvice(t.Name))
	case download:
		p.status.Counts.DownloadBytes += s.pointer.Bytes
	}
	seed.Start = s.logStart
	return seed, nil
}

// noteCollisions describes where the new cluster's own state takes precedence.
func (p *planner) noteCollisions(static *config.Static) {
	old, target := p.old, p.target
	if p.drill {
		target = meta.Empty()
	}
	for user := range old.ScramUsers() {
		if p.status.Counts.Users++; target.ScramCredentials(user[0].User) != nil {
			p.ownUsers = append(p.ownUsers, user[0].User)
			p.notes.change("users that keep their password of this cluster", fmt.Sprintf("%q", user[0].User))
		}
	}
	const kept = "settings and quotas that keep their value of this cluster"
	for rule := range old.Quotas() {
		if p.status.Counts.Quotas++; target.Quota(rule.Entity) != nil {
			p.notes.change(kept, rule.Entity.String())
		}
	}
	for _, key := range slices.Sorted(maps.Keys(old.BrokerConfig(""))) {
		if value, ok := target.BrokerConfig("")[key]; ok && value != old.BrokerConfig("")[key] {
			p.notes.change(kept, key)
		}
	}
	for id := range old.ConfiguredGroups() {
		if target.GroupConfig(id) != nil {
			p.notes.change(kept, fmt.Sprintf("group %.260q", id))
		}
	}
	for _, f := range target.Features() {
		if was := old.Feature(f.Name); was != f.Level {
			p.notes.change("features that keep their level of this cluster", fmt.Sprintf("%s (was %d)", f.Name, was))
		}
	}
	if old.ACLs().Len() > 0 && !static.Authorization().Enabled {
		p.notes.change("ACLs that this cluster does not enforce, because authorizer.class.name is empty", fmt.Sprint(old.ACLs().Len()))
	}
}

func (p *planner) summarize() {
	p.summarizeTopics()
	s := &p.status
	s.Counts.ACLs = p.old.ACLs().Len()
	s.Counts.Schemas, _, _ = p.old.Schemas().Size()
	s.Lost = append(s.Lost, p.omitted...)
}

func (p *planner) summarizeTopics() {
	s := &p.status
	s.Backup = restore.Backup{Sequence: p.sequence, TimeMs: p.timeMs}
	s.Positions = restore.Backup{Sequence: p.earlier.sequence, TimeMs: cmp.Or(p.earlier.positionsMs, p.earlier.timeMs)}
	s.Cluster, s.Counts.Topics, s.Counts.Views, s.Counts.Groups = p.old.ClusterID(), len(p.topics), len(p.views), len(p.plan.groups)
	for _, t := range p.topics {
		s.Counts.Partitions += len(t.Seeds)
	}

	lines := noteList.lines
	if p.ofTopic {
		lines = noteList.wholeLines
	}
	s.Lost = slices.Concat(lines(p.losses), lines(p.notes.lost))
	s.Changed = lines(p.notes.changed)
}

// partitionsOf lists the offsets with which the partitions start.
func partitionsOf(t *meta.RestoredTopic) (all []restore.Partition) {
	for n, s := range t.Seeds {
		all = append(all, restore.Partition{Topic: t.Name, Partition: int32(n), Start: int64(s.Start), End: int64(s.End), UploadedMs: s.UploadedMs})
	}
	return all
}
