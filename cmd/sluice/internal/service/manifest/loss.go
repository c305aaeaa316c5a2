package manifest

import (
	"context"
	"fmt"
	"maps"
	"math"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/sluicelog/sluice/cmd/sluice/internal/service"
	"github.com/sluicelog/sluice/cmd/sluice/internal/service/offsets"
	"github.com/sluicelog/sluice/cmd/sluice/internal/service/topics"
	"github.com/sluicelog/sluice/controller/config"
)

const (
	cleanupKey = "cleanup.policy"
	ageKey     = "retention.ms"
	sizeKey    = "retention.bytes"
	remoteKey  = "remote.storage.enable"
)

// retentionKeys are the topic settings that decide which records are deleted.
var retentionKeys = []string{cleanupKey, ageKey, sizeKey, remoteKey, config.RetentionPolicyKey, config.AckedGroupsKey}

// retention holds the effective settings of a topic, and those that the topic sets itself.
type retention struct{ effective, own map[string]string }

func retentionOf(d topics.Detail) retention {
	r := retention{make(map[string]string), make(map[string]string)}
	for _, s := range d.Config {
		if r.effective[s.Name] = s.Value; s.Source == "topic" {
			r.own[s.Name] = s.Value
		}
	}
	return r
}

func (r retention) with(values map[string]string) retention {
	next := retention{maps.Clone(r.effective), maps.Clone(r.own)}
	maps.Copy(next.effective, values)
	maps.Copy(next.own, values)
	return next
}

func (r retention) list(key string) []string {
	return strings.FieldsFunc(r.effective[key], func(c rune) bool { return c == ',' })
}

func (r retention) cleansBy(policy string) bool { return slices.Contains(r.list(cleanupKey), policy) }

func (r retention) acked() bool { return r.effective[config.RetentionPolicyKey] == "acked" }

// limit returns retention.ms or retention.bytes, or MaxInt64 if the limit does not apply.
func (r retention) limit(key string) int64 {
	n, err := strconv.ParseInt(r.effective[key], 10, 64)
	if _, own := r.own[key]; err != nil || n < 0 || !r.cleansBy("delete") || r.acked() && !own {
		return math.MaxInt64
	}
	return n
}

// loss describes the stored records that new settings of an existing topic would delete. It returns "" if there are none.
func loss(ctx context.Context, c *service.Client, name string, values map[string]string) (string, error) {
	if !slices.ContainsFunc(retentionKeys, func(key string) bool { _, set := values[key]; return set }) {
		return "", nil
	}
	details, err := topics.Describe(ctx, c, []string{name}, topics.Include{Defaults: true, Storage: true})
	if err != nil || details[0].Records != nil && *details[0].Records == 0 {
		return "", err
	}
	now := retentionOf(details[0])
	next := now.with(values)
	released := func(group string) bool { return !slices.Contains(next.list(config.AckedGroupsKey), group) }
	tooLarge := func(p topics.Partition) bool { return p.SizeBytes == nil || *p.SizeBytes > next.limit(sizeKey) }
	switch {
	case next.cleansBy("compact") && !now.cleansBy("compact"):
		return "all but the latest record of each key of " + name, nil
	case next.acked() && (!now.acked() || slices.ContainsFunc(now.list(config.AckedGroupsKey), released)):
		return fmt.Sprintf("the records of %s that the groups in its new %s have finished", name, config.AckedGroupsKey), nil
	case now.effective[remoteKey] == "true" && next.effective[remoteKey] != "true":
		return "the records of " + name + " that are only in object storage", nil
	case next.limit(sizeKey) < now.limit(sizeKey) && slices.ContainsFunc(details[0].PartitionList, tooLarge):
		return fmt.Sprintf("the records of %s beyond %s=%d", name, sizeKey, next.limit(sizeKey)), nil
	case next.limit(ageKey) >= now.limit(ageKey):
		return "", nil
	}
	oldest := offsets.Position{Whence: offsets.AtTime, N: max(time.Now().UnixMilli()-next.limit(ageKey), 0)}
	spans, err := offsets.Resolve(ctx, c, offsets.Query{Topics: []string{name}, Range: offsets.Range{From: oldest}})
	for _, s := range spans {
		if s.From > s.Start {
			return fmt.Sprintf("the records of %s that are older than %s=%d", name, ageKey, next.limit(ageKey)), err
		}
	}
	return "", err
}
