package topics

import (
	"cmp"
	"context"
	"errors"
	"slices"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicelog/sluice/cmd/sluice/internal/wording"
	"github.com/sluicelog/sluice/cmd/sluice/ops"
	"github.com/sluicelog/sluice/cmd/sluice/ops/logdirs"
	"github.com/sluicelog/sluice/cmd/sluice/ops/objects"
	"github.com/sluicelog/sluice/cmd/sluice/ops/offsets"
	"github.com/sluicelog/sluice/cmd/sluice/ops/roundtrip"
	"github.com/sluicelog/sluice/cmd/sluice/ops/settings"
	"github.com/sluicelog/sluice/controller/config"
	"github.com/sluicelog/sluice/kafkaproto/remotestorage"
)

// Detail describes a topic.
type Detail struct {
	Topic
	ViewOf string `json:"view_of,omitempty"`
	// Records counts offsets, so a compacted topic has fewer. It is nil for a view and while a partition is unavailable.
	Records       *int64      `json:"records"`
	SizeBytes     *int64      `json:"size_bytes,omitempty"` // of one replica of each partition
	Policy        string      `json:"-"`                    // cleanup.policy
	PartitionList []Partition `json:"partition_list"`
	Config        []Setting   `json:"config"`
	LateExpiry    *LateExpiry `json:"-"`
	// ProtectingQueue is the protected queue whose dead letters the topic holds. Only AddProtectingQueues sets it.
	ProtectingQueue string `json:"-"`

	protected   bool
	settingsErr error // why the broker returned no settings
}

// Tiered reports whether the topic uploads its records. It is false if the client may not read the settings.
func (d *Detail) Tiered() bool {
	return slices.ContainsFunc(d.Config, func(s Setting) bool { return s.Name == config.RemoteEnableKey && s.Value == "true" })
}

// Setting is an effective setting of a topic.
type Setting struct {
	Name   string `json:"name"`
	Value  string `json:"value"`
	Source string `json:"source"`
}

// Partition describes a partition. Without a leader, Leader, Start and End are -1.
type Partition struct {
	Partition   int32   `json:"partition"`
	Leader      int32   `json:"leader"`
	LeaderEpoch int32   `json:"leader_epoch"`
	Replicas    []int32 `json:"replicas"`
	InSync      []int32 `json:"in_sync"`
	Start       int64   `json:"start_offset"`
	End         int64   `json:"end_offset"`
	Stable      *int64  `json:"last_stable_offset,omitempty"`
	SizeBytes   *int64  `json:"size_bytes,omitempty"`
	// Remote is set for a tiered partition, if the client may describe the cluster.
	Remote *remotestorage.Tier `json:"remote,omitempty"`
}

// Include selects the optional parts of a Detail.
type Include struct {
	Defaults bool // settings that the topic does not override
	Storage  bool // sizes and last stable offsets
}

// Describe returns the named topics, sorted by name. The number of requests does not depend on the number of topics.
// A topic whose settings the client may not read has none.
func Describe(ctx context.Context, c *ops.Client, names []string, include Include) ([]Detail, error) {
	if len(names) == 0 {
		return nil, nil
	}
	metadata, err := c.Topics(ctx, names...)
	if err != nil {
		return nil, err
	}

	var logs logState
	var configs configsByTopic
	var logsErr, configsErr error
	roundtrip.Together(
		func() { logs, logsErr = describeLogs(ctx, c, names, include.Storage) },
		func() {
			configs, configsErr = ops.Get(ctx, c, func(c *ops.Client) (configsByTopic, error) { return describeConfigs(ctx, c, metadata) })
		},
	)
	if err := cmp.Or(logsErr, configsErr); err != nil {
		return nil, err
	}

	if tiered := configs.tiered(); len(tiered) > 0 {
		logs.tiers = objects.Tiers(ctx, c, tiered)
	}
	var details []Detail
	for _, t := range metadata {
		d := Detail{Topic: topicOf(t), Config: []Setting{}, Records: new(int64), SizeBytes: new(int64)}
		for _, p := range t.Partitions.Sorted() {
			d.addPartition(logs.partition(p))
		}
		d.addSettings(configs[t.Topic].Configs, include.Defaults)
		d.LateExpiry = lateExpiry(configs[t.Topic].Configs)
		d.settingsErr = configs.errorOf(t.Topic)
		details = append(details, d)
	}
	return details, nil
}

type configsByTopic map[string]kmsg.DescribeConfigsResponseResource

func (all configsByTopic) errorOf(topic string) error {
	r, ok := all[topic]
	if !ok {
		return errors.New("the DescribeConfigs response omits the topic")
	}
	return kerr.ErrorForCode(r.ErrorCode)
}

func (all configsByTopic) tiered() (names []string) {
	for name, r := range all {
		for _, c := range r.Configs {
			if c.Name == config.RemoteEnableKey && c.Value != nil && *c.Value == "true" {
				names = append(names, name)
			}
		}
	}
	return names
}

func describeConfigs(ctx context.Context, c *ops.Client, metadata []kadm.TopicDetail) (configsByTopic, error) {
	req := kmsg.NewPtrDescribeConfigsRequest()
	for _, t := range metadata {
		req.Resources = append(req.Resources,
			kmsg.DescribeConfigsRequestResource{ResourceType: kmsg.ConfigResourceTypeTopic, ResourceName: t.Topic})
	}
	resp, err := req.RequestWith(ctx, c)
	if err != nil {
		return nil, err
	}
	configs := configsByTopic{}
	for _, r := range resp.Resources {
		configs[r.ResourceName] = r
	}
	return configs, nil
}

func (d *Detail) addPartition(p Partition) {
	d.PartitionList = append(d.PartitionList, p)
	if d.Records == nil || p.Start < 0 || p.End < 0 {
		d.Records = nil
	} else {
		*d.Records += max(p.End-p.Start, 0)
	}
	if d.SizeBytes == nil || p.SizeBytes == nil {
		d.SizeBytes = nil
	} else {
		*d.SizeBytes += *p.SizeBytes
	}
}

func (d *Detail) addSettings(configs []kmsg.DescribeConfigsResponseResourceConfig, defaults bool) {
	for _, entry := range configs {
		s := Setting{entry.Name, *cmp.Or(entry.Value, new("")), settings.SourceName(entry.Source)}
		switch {
		case s.Name == config.ViewSource && s.Value != "":
			d.ViewOf, d.Records, d.SizeBytes = s.Value, nil, nil
		case s.Name == "cleanup.policy":
			d.Policy = s.Value
		case s.Name == config.ProtectionKey:
			d.protected = s.Value == "true"
		}
		if defaults || entry.Source == kmsg.ConfigSourceDynamicTopicConfig {
			d.Config = append(d.Config, s)
		}
	}
	slices.SortFunc(d.Config, func(a, b Setting) int { return cmp.Compare(a.Name, b.Name) })
}

// Contents returns the number of records, or the source of a view, for a message.
func (d *Detail) Contents() string {
	switch {
	case d.ViewOf != "":
		return "a view of " + d.ViewOf
	case d.Records == nil:
		return "an unknown number of records"
	}
	return wording.UpTo(*d.Records, "record")
}

type logState struct {
	starts, ends, stable offsets.Listed
	sizes                map[ops.Partition]int64
	tiers                map[ops.Partition]*remotestorage.Tier
}

// describeLogs lists the offsets in ascending order, so that concurrent writes cannot make them inconsistent.
func describeLogs(ctx context.Context, c *ops.Client, names []string, storage bool) (l logState, err error) {
	if l.starts, err = offsets.Available(ctx, c, (*kadm.Client).ListStartOffsets, names); err != nil {
		return l, err
	}
	if storage {
		l.sizes = logdirs.Sizes(ctx, c, names...)
		if l.stable, err = offsets.Available(ctx, c, (*kadm.Client).ListCommittedOffsets, names); err != nil {
			return l, err
		}
	}
	l.ends, err = offsets.Available(ctx, c, (*kadm.Client).ListEndOffsets, names)
	return l, err
}

func (l logState) partition(d kadm.PartitionDetail) Partition {
	p := Partition{
		Partition: d.Partition, Leader: d.Leader, LeaderEpoch: d.LeaderEpoch, Replicas: d.Replicas, InSync: d.ISR,
		Start: l.starts.At(d.Topic, d.Partition), End: l.ends.At(d.Topic, d.Partition),
	}
	p.Remote = l.tiers[ops.Partition{Topic: d.Topic, Number: d.Partition}]
	if stable := l.stable.At(d.Topic, d.Partition); stable >= 0 {
		p.Stable = &stable
	}
	if size, ok := l.sizes[ops.Partition{Topic: d.Topic, Number: d.Partition}]; ok {
		p.SizeBytes = &size
	}
	return p
}
