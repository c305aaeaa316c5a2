package queues

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"math"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/sluicelog/sluice/cmd/sluice/internal/wording"
	"github.com/sluicelog/sluice/cmd/sluice/ops"
	"github.com/sluicelog/sluice/cmd/sluice/ops/groupadmin"
	"github.com/sluicelog/sluice/cmd/sluice/ops/groups"
	"github.com/sluicelog/sluice/cmd/sluice/ops/limits"
	"github.com/sluicelog/sluice/cmd/sluice/ops/settings"
	"github.com/sluicelog/sluice/cmd/sluice/ops/topics"
	"github.com/sluicelog/sluice/controller/config"
	"github.com/sluicelog/sluice/kafkaproto/feature"
)

const (
	// letterHeadroom is the space for the headers that a dead letter adds to its copy.
	letterHeadroom = 64 << 10
	// A new queue keeps its finished jobs for a day, and waits a second before the first redelivery.
	defaultKeepMs    = "86400000"
	defaultBackoffMs = 1000
)

// WithLetterLimit returns the settings for the dead-letter topic. Unless they have a max.message.bytes, it adds one if
// the current one is too low for the new settings of the queue's topic.
func (s State) WithLetterLimit(letters, topic map[string]string) map[string]string {
	all := map[string]string{}
	current, unset := strconv.ParseInt(s.DeadLetters[maxBytesKey], 10, 64)
	n, err := strconv.ParseInt(topic[maxBytesKey], 10, 64)
	if n = min(n+letterHeadroom, math.MaxInt32); err == nil && unset == nil && n > current {
		all[maxBytesKey] = strconv.FormatInt(n, 10)
	}
	maps.Copy(all, letters)
	return all
}

// Spec describes a new queue. Its topic and its share group have the same name. A zero field selects the broker's default.
type Spec struct {
	Topic       topics.Spec
	KeyOrder    bool
	DelayHeader string
	// Backoff and KeepFinished are nil for the defaults of a new queue, which an existing one need not have.
	Backoff, KeepFinished *time.Duration
	MaxBackoff, Lock      time.Duration
	MaxDeliveries         int
	// MaxHeld limits the jobs of one consumer. 0 selects 1, and -1 no limit.
	MaxHeld int
	// Group overrides the group settings that the other fields determine. Other keys are ignored.
	Group map[string]string
	// Retention overrides retention.policy and retention.acked.groups, which Topic cannot set.
	Retention map[string]string
	// Letters overrides the settings of the dead-letter topic, including those that follow the queue.
	Letters map[string]string
}

func (s Spec) groupSettings(letters string) (all map[string]string, err error) {
	all = map[string]string{config.DeadLetterTopicKey: letters, copyKey: "true", resetKey: "earliest", isolationKey: "read_committed"}
	all[maxHeldKey], all[assignmentKey] = strconv.Itoa(cmp.Or(s.MaxHeld, 1)), "all"
	if s.KeyOrder {
		all[orderKey] = "key"
	}
	if s.DelayHeader != "" {
		all[delayKey] = s.DelayHeader
	}
	if s.MaxDeliveries != 0 {
		all[deliveriesKey] = strconv.Itoa(s.MaxDeliveries)
	}
	for key, d := range map[string]*time.Duration{backoffKey: s.Backoff, maxBackoffKey: &s.MaxBackoff, lockKey: &s.Lock} {
		if d != nil && (*d != 0 || key == backoffKey) {
			if all[key], err = millis(*d); err != nil {
				return nil, err
			}
		}
	}
	if maps.Copy(all, s.Group); all[backoffKey] == "" {
		longest, unset := strconv.Atoi(all[maxBackoffKey])
		if unset != nil {
			longest = defaultBackoffMs
		}
		all[backoffKey] = strconv.Itoa(min(defaultBackoffMs, longest))
	}
	return all, nil
}

func (s Spec) checkKeys(subject string) error {
	for _, key := range []string{policyKey, groupsKey, config.ViewSource} {
		if _, set := s.Topic.Config[key]; set {
			return ops.Errorf(ops.Invalid, "%s cannot set %s", subject, key)
		}
	}
	if s.KeepFinished != nil && s.Topic.Config[keepKey] != "" {
		return ops.Errorf(ops.Invalid, "give either the time to keep finished jobs or %s, not both", keepKey)
	}
	return nil
}

func millis(d time.Duration) (string, error) {
	if d < 0 || d%time.Millisecond != 0 {
		return "", ops.Errorf(ops.Invalid, "invalid duration %s: must be a positive number of milliseconds", d)
	}
	return strconv.FormatInt(d.Milliseconds(), 10), nil
}

// Created is the outcome of Create.
type Created struct {
	Name            string `json:"name"`
	Partitions      int    `json:"partitions"`
	Replicas        int    `json:"replicas"`
	DeadLetterTopic string `json:"dead_letter_topic"`
	// Existed means that an earlier call had created the topic.
	Existed bool `json:"existed"`
	// Warning says which default the new queue lacks.
	Warning string `json:"warning,omitempty"`
}

// creation is a validated Spec.
type creation struct {
	parts
	spec                   Spec
	wanted                 map[string]string
	topicSpec, lettersSpec topics.Spec
	leftLetters            *int64 // the pending dead letters of an earlier queue; nil if unknown
	result                 Created
}

// Create creates the parts of a queue that are missing, so it can be repeated after a failure. It refuses a name under
// which anything else exists.
func Create(ctx context.Context, c *ops.Client, spec Spec, dryRun bool) (Created, error) {
	plan, err := planCreate(ctx, c, spec)
	if err != nil || dryRun {
		return plan.result, err
	}
	if err := plan.apply(ctx, c); err != nil {
		return plan.result, fmt.Errorf("queue %s is incomplete; create it again to finish it, or delete it: %w", plan.name, err)
	}
	return plan.result, nil
}

func planCreate(ctx context.Context, c *ops.Client, spec Spec) (cr creation, err error) {
	if err := spec.checkKeys("a new queue"); err != nil {
		return cr, err
	}
	if err := c.Groups().CheckShareSupport(ctx); err != nil {
		return cr, err
	}
	if cr.parts, err = inspect(ctx, c, spec.Topic.Name); err != nil {
		return cr, err
	}
	cr.spec = spec
	if cr.wanted, err = spec.groupSettings(cr.lettersName); err != nil {
		return cr, err
	}
	// A queue from an earlier release lacks these defaults, and so does one that is created before the upgrade is final.
	tooEarly := c.Groups().RequireLevel(ctx, feature.Level7, "") != nil
	for key, chosen := range map[string]bool{maxHeldKey: spec.MaxHeld != 0, assignmentKey: false} {
		if !chosen && spec.Group[key] == "" && cr.settings[key] == "" && (tooEarly || cr.topic != nil) {
			delete(cr.wanted, key)
		}
	}
	if cr.topic != nil && cr.settings[backoffKey] == "" && (cr.wanted[backoffKey] == "0" || spec.Backoff == nil && spec.Group[backoffKey] == "") {
		delete(cr.wanted, backoffKey)
	}
	cr.topicSpec = spec.Topic
	cr.topicSpec.Config = map[string]string{policyKey: "acked", groupsKey: cr.name}
	maps.Copy(cr.topicSpec.Config, spec.Topic.Config)
	maps.Copy(cr.topicSpec.Config, spec.Retention)
	if err := cr.planKeeping(ctx, c, spec.KeepFinished); err != nil {
		return cr, err
	}
	if cr.topic == nil && cr.ownsLetters() {
		cr.leftLetters = countPending(ctx, c, cr.lettersName)
	}
	cr.lettersSpec = lettersSpec(cr.lettersName, spec.Topic.Replicas)
	if err := cr.conflict(); err != nil {
		return cr, ops.Errorf(ops.Conflict, "cannot create queue %s: %w", cr.name, err)
	}
	err = limits.Together(ctx, c, func(ctx context.Context) error { return cr.validate(ctx, c) })
	return cr, err
}

// planKeeping sets the topic's retention.acked.delay.ms. Below feature level 8, a queue has none unless the user insists.
func (cr *creation) planKeeping(ctx context.Context, c *ops.Client, chosen *time.Duration) (err error) {
	keep := cr.topicSpec.Config[keepKey]
	if chosen != nil {
		if keep, err = millis(*chosen); err != nil {
			return err
		}
	}
	tooEarly := c.Groups().RequireLevel(ctx, feature.Level8, "Keeping finished jobs")
	switch {
	case tooEarly != nil && (!errors.Is(tooEarly, kerr.UnsupportedVersion) || keep != "" && keep != "0"):
		return tooEarly
	case tooEarly != nil && keep == "" && cr.topic == nil:
		cr.result.Warning = fmt.Sprintf("queue %s keeps no finished jobs below feature level 8; run `sluice cluster upgrade`, "+
			"then `sluice queue alter %[1]s --keep-finished 24h`", cr.name)
	case tooEarly != nil, cr.topic != nil && (keep == "" || keep == cmp.Or(settingOf(cr.topic, keepKey), "0")):
		delete(cr.topicSpec.Config, keepKey)
	default:
		cr.topicSpec.Config[keepKey] = cmp.Or(keep, defaultKeepMs)
	}
	return nil
}

// conflict returns the reason why the existing parts are not those of this queue.
func (cr *creation) conflict() error {
	ownRetention := len(cr.spec.Retention) > 0 && cr.isQueue()
	switch {
	case cr.topic != nil && !ownRetention && (!cr.ownsTopic() || !cr.ownsSettings()):
		return fmt.Errorf("topic %s already exists, and was not created as a queue", cr.name)
	case cr.letters != nil && !cr.ownsLetters():
		return fmt.Errorf("topic %s already exists, and was not created for this queue", cr.lettersName)
	case cr.topic != nil && settingOf(cr.topic, maxBytesKey) == closedMaxBytes:
		return fmt.Errorf("an interrupted deletion has closed topic %s; delete the queue, or change its %s", cr.name, maxBytesKey)
	case cr.topic != nil:
		return cr.difference()
	case cr.group.Type != groupadmin.Missing:
		return fmt.Errorf("share group %q already exists", cr.name)
	case cr.leftLetters != nil && *cr.leftLetters > 0:
		return fmt.Errorf("topic %s has %s from an earlier queue; redrive them, or delete the queue", cr.lettersName,
			wording.Count(*cr.leftLetters, "pending dead letter"))
	case cr.leftLetters == nil && cr.letters != nil && (cr.letters.Records == nil || *cr.letters.Records > 0):
		return fmt.Errorf("topic %s has %s from an earlier queue; redrive them, or delete the queue", cr.lettersName, cr.letters.Contents())
	}
	for _, key := range slices.Sorted(maps.Keys(cr.settings)) {
		if !cr.ownsSettings() || !slices.Contains(managedKeys, key) {
			return fmt.Errorf("group %q already has the setting %s; remove it first", cr.name, key)
		}
	}
	return nil
}

// difference compares the queue that exists with the requested one.
func (cr *creation) difference() error {
	var all []string
	compare := func(what, is, wanted string) {
		if is != wanted {
			all = append(all, fmt.Sprintf("%s is %s, not %s", what, cmp.Or(is, "unset"), cmp.Or(wanted, "unset")))
		}
	}
	if n := cr.topicSpec.Partitions; n != -1 {
		compare("the number of partitions", strconv.Itoa(cr.topic.Partitions), strconv.Itoa(int(n)))
	}
	if n := cr.topicSpec.Replicas; n != -1 {
		compare("the replication factor", strconv.Itoa(cr.topic.Replicas), strconv.Itoa(int(n)))
	}
	for _, key := range slices.Sorted(maps.Keys(cr.topicSpec.Config)) {
		if key != groupsKey {
			compare(key, settingOf(cr.topic, key), cr.topicSpec.Config[key])
		}
	}
	for _, key := range managedKeys {
		compare(key, cr.settings[key], cr.wanted[key])
	}
	if len(all) == 0 {
		return nil
	}
	return fmt.Errorf("it already exists with other settings: %s", strings.Join(all, "; "))
}

func (cr *creation) changes() (all []kadm.AlterConfig) {
	for _, key := range managedKeys {
		if value, ok := cr.wanted[key]; ok {
			all = append(all, kadm.AlterConfig{Op: kadm.SetConfig, Name: key, Value: &value})
		} else if _, set := cr.settings[key]; set {
			all = append(all, kadm.AlterConfig{Op: kadm.DeleteConfig, Name: key})
		}
	}
	return all
}

// validate lets the broker check each step, so that bad input leaves nothing behind.
func (cr *creation) validate(ctx context.Context, c *ops.Client) error {
	cr.result.Name, cr.result.DeadLetterTopic, cr.result.Existed = cr.name, cr.lettersName, cr.topic != nil
	maxBytes, tiered := cr.topicSpec.Config[maxBytesKey], cr.topicSpec.Config[config.RemoteEnableKey]
	if cr.topic != nil {
		tiered = settingOf(cr.topic, config.RemoteEnableKey)
		cr.result.Partitions, cr.result.Replicas, maxBytes = cr.topic.Partitions, cr.topic.Replicas, settingOf(cr.topic, maxBytesKey)
	} else {
		planned, err := planTopic(ctx, c, cr.topicSpec)
		if err != nil {
			return err
		}
		cr.result.Partitions, cr.result.Replicas = planned.Partitions, planned.Replicas
		effective := planned.Response.Configs[maxBytesKey]
		maxBytes = cmp.Or(effective.MaybeValue(), maxBytes)
		if err := settings.Alter(ctx, c, settings.Group(cr.name), cr.changes(), true); err != nil {
			if errors.Is(err, kerr.InvalidConfig) && strings.Contains(err.Error(), lockKey+" must be in the range") {
				return fmt.Errorf("%w%s", err, c.Style.Advice(ops.LockTooLong, cr.wanted[lockKey]))
			}
			return err
		}
	}
	if n, err := strconv.ParseInt(maxBytes, 10, 64); err == nil {
		cr.lettersSpec.Config[maxBytesKey] = strconv.FormatInt(min(n+letterHeadroom, math.MaxInt32), 10)
	}
	if tiered != "" { // a restore that brings back the queue must bring back its dead letters
		cr.lettersSpec.Config[config.RemoteEnableKey] = tiered
	}
	if keep := cmp.Or(cr.topicSpec.Config[keepKey], overrides(cr.topic)[keepKey]); keep != "" {
		cr.lettersSpec.Config[keepKey] = keep
	}
	maps.Copy(cr.lettersSpec.Config, cr.spec.Letters)
	if cr.letters != nil {
		return cr.adaptLetters(ctx, c, true)
	}
	_, err := planTopic(ctx, c, cr.lettersSpec)
	return err
}

// planTopic validates a part of a queue. Without DescribeConfigs the response has neither its size nor its settings.
func planTopic(ctx context.Context, c *ops.Client, spec topics.Spec) (topics.Created, error) {
	planned, err := topics.Create(ctx, c, spec, true)
	if err == nil && planned.Response.NumPartitions < 0 {
		err = ops.Errorf(ops.Denied, "a queue needs the permission DescribeConfigs on topic %s", spec.Name)
	}
	return planned, err
}

// apply creates the topic after everything that protects its records.
func (cr *creation) apply(ctx context.Context, c *ops.Client) error {
	if cr.topic == nil {
		if err := settings.Alter(ctx, c, settings.Group(cr.name), cr.changes(), false); err != nil {
			return err
		}
	}
	if err := cr.createLetters(ctx, c); err != nil {
		return err
	}
	if cr.topic == nil {
		if _, err := topics.Create(ctx, c, cr.topicSpec, false); err != nil {
			return err
		}
	}
	return startGroup(ctx, c, cr.name, groupadmin.Share, cr.name, cr.result.Partitions)
}

// createLetters creates the dead-letter topic, or adapts that of an earlier attempt to a new queue.
func (cr *creation) createLetters(ctx context.Context, c *ops.Client) (err error) {
	partitions := 1
	if cr.letters == nil {
		_, err = topics.Create(ctx, c, cr.lettersSpec, false)
	} else {
		partitions = cr.letters.Partitions
		err = cr.adaptLetters(ctx, c, false)
	}
	if err != nil {
		return err
	}
	return startGroup(ctx, c, progressGroup(cr.lettersName), groupadmin.Classic, cr.lettersName, partitions)
}

// adaptLetters gives an existing dead-letter topic the settings of a new queue. It uses one request, because a protection among
// them would reject a later one. It does not end the tiering of what the topic holds, unless the Spec says so.
func (cr *creation) adaptLetters(ctx context.Context, c *ops.Client, dryRun bool) error {
	values := make(map[string]string)
	for _, key := range []string{maxBytesKey, keepKey, config.RemoteEnableKey} {
		value := cr.lettersSpec.Config[key]
		if value != "" && !strings.EqualFold(value, "false") {
			values[key] = value
		}
	}
	maps.Copy(values, cr.spec.Letters)
	maps.DeleteFunc(values, func(key, value string) bool { return value == settingOf(cr.letters, key) })
	if cr.topic != nil || len(values) == 0 {
		return nil
	}

	var changes []kadm.AlterConfig
	for _, key := range slices.Sorted(maps.Keys(values)) {
		changes = append(changes, kadm.AlterConfig{Op: kadm.SetConfig, Name: key, Value: new(values[key])})
	}
	return settings.Alter(ctx, c, settings.Topic(cr.lettersName), changes, dryRun)
}

// startGroup gives a group the position 0 in the partitions where it has none. Without a position, the group would block
// acked retention. A group with members finds its positions itself.
func startGroup(ctx context.Context, c *ops.Client, name string, groupType groupadmin.Type, topic string, partitions int) error {
	g, err := groups.Lookup(ctx, c, name, false)
	if err != nil || len(g.Members) > 0 {
		return err
	}
	positions, err := c.Groups().Positions(ctx, g)
	if err != nil {
		return err
	}
	missing := kadm.Offsets{}
	for n := range int32(partitions) {
		if _, ok := positions[ops.Partition{Topic: topic, Number: n}]; !ok {
			missing.AddOffset(topic, n, 0, -1)
		}
	}
	if len(missing) == 0 {
		return nil
	}
	if err = c.Groups().Reset(ctx, groupadmin.Group{Name: name, Type: groupType}, missing); errors.Is(err, kerr.NonEmptyGroup) {
		return nil
	}
	return err
}

// WithoutZeroKeep returns topic settings without a retention.acked.delay.ms of 0, if the cluster cannot store that yet.
func WithoutZeroKeep(ctx context.Context, c *ops.Client, topic map[string]string) map[string]string {
	if topic[keepKey] == "0" && errors.Is(c.Groups().RequireLevel(ctx, feature.Level8, ""), kerr.UnsupportedVersion) {
		topic = maps.Clone(topic)
		delete(topic, keepKey)
	}
	return topic
}
