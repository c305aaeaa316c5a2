package clients

import (
	"context"
	"slices"
	"time"

	"github.com/sluicelog/sluice/cmd/sluice/calls/uses"
	"github.com/sluicelog/sluice/cmd/sluice/ops"
	"github.com/sluicelog/sluice/controller/meta"
)

// Month is the default period of Unused. It includes the last run of a monthly job that is a little late.
const Month = 32 * 24 * time.Hour

// Criteria say when a topic is unused.
type Criteria struct {
	// Period is the time without a use.
	Period time.Duration
	// Tolerated is the total length of the gaps in the period that are taken to hide no use.
	Tolerated time.Duration
}

// IdleTopics are the topics for which the history has no use in some period.
type IdleTopics struct {
	Coverage Coverage    `json:"coverage"`
	Topics   []IdleTopic `json:"topics"`
}

// IdleTopic is a topic whose records no client is known to have written or read in the period.
type IdleTopic struct {
	Name string `json:"name"`
	// Unused is true only on complete evidence. Otherwise Doubt says what is lacking.
	Unused bool   `json:"unused"`
	Doubt  string `json:"doubt,omitempty"`
	// LastMs is the last use before the period, if one is known.
	LastMs int64 `json:"last_ms,omitempty"`
}

// Unused returns the topics without a use in the last period. It omits internal topics.
func Unused(ctx context.Context, c *ops.Client, criteria Criteria) (IdleTopics, error) {
	if criteria.Period <= 0 || criteria.Period > uses.Retention {
		return IdleTopics{}, ops.Errorf(ops.Invalid, "the period must be positive and at most 35 days, for which brokers keep the history")
	}
	if criteria.Tolerated < 0 {
		return IdleTopics{}, ops.Errorf(ops.Invalid, "the tolerated gaps must not be negative")
	}

	h, err := Read(ctx, c, uses.Query{View: uses.ByTopic})
	result := h.idle(criteria)
	if err == nil && slices.ContainsFunc(result.Topics, func(t IdleTopic) bool { return t.Unused }) {
		result.addWaiting(ctx, c, h.Topics)
	}
	return result, err
}

func (h History) idle(criteria Criteria) IdleTopics {
	period := criteria.Period
	lacking := h.Coverage.doubtBeyond(period, criteria.Tolerated)
	result := IdleTopics{Coverage: h.Coverage, Topics: []IdleTopic{}}
	for _, t := range h.Topics {
		if used := t.LastMs != 0 && t.IdleMs < period.Milliseconds(); used || t.Name == meta.SchemasTopic {
			continue
		}

		doubt := lacking
		switch {
		case doubt != "":
		case t.KnownMs < period.Milliseconds():
			doubt = "the topic is only " + Age(t.KnownMs) + " old"
		case t.Job != "":
			doubt = t.Job
		}
		result.Topics = append(result.Topics, IdleTopic{Name: t.Name, Unused: doubt == "", Doubt: doubt, LastMs: t.LastMs})
	}
	return result
}

// Verdict says whether the topic is unused.
func (t IdleTopic) Verdict() string {
	if t.Unused {
		return "unused"
	}
	return "unknown: " + t.Doubt
}
