package objects

import (
	"context"
	"errors"
	"fmt"
	"math"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/sluicelog/sluice/cmd/sluice/ops"
	"github.com/sluicelog/sluice/kafkaproto/remotestorage"
)

// Verification is the result of Verify.
type Verification struct {
	Partitions int         `json:"partitions"`
	Objects    int64       `json:"objects"`
	Bytes      int64       `json:"bytes"`
	Bad        []BadObject `json:"bad"`
	// UnknownTopics are the ids in the prefix that belong to no topic. They are not a failure.
	UnknownTopics []string `json:"unknown_topic_ids"`
	// DeletedTopics are the ids of deleted topics whose objects await their purge.
	DeletedTopics []string `json:"deleted_topic_ids,omitempty"`
	// Late is not a failure either.
	Late []Late `json:"late"`
}

// Late counts the objects of an earlier cluster that a restore has left out of a partition.
type Late = remotestorage.LateObjects

// BadObject is a missing or corrupt object. A backup of the metadata has no topic.
type BadObject struct {
	Topic     string `json:"topic,omitempty"`
	Partition int32  `json:"partition"`
	remotestorage.BadObject
}

// Verify has the leaders download and check every object of the named topics, or of the whole cluster. Patience bounds
// the retries of each request. An error means that the verification is incomplete. The requests go in sequence, because
// their downloads outweigh a round trip.
func Verify(ctx context.Context, c *ops.Client, topics []string, patience time.Duration) (Verification, error) {
	v := Verification{Bad: []BadObject{}, UnknownTopics: []string{}, Late: []Late{}}
	report, err := v.begin(ctx, c, topics, patience)
	if err != nil {
		return v, err
	}
	for _, p := range report.Partitions {
		req := remotestorage.Request{Action: remotestorage.Verify, Topics: []string{p.Topic}, Partition: p.Partition}
		// Objects that are uploaded meanwhile must not prolong the verification.
		for end := int64(math.MaxInt64); req.From < end; {
			step, err := verifyStep(ctx, c, &req, &p.Leader, patience)
			if err != nil {
				return v, fmt.Errorf("verify %s/%d: %w", p.Topic, p.Partition, err)
			}
			v.add(p.Topic, p.Partition, step)
			req.From, end = step.Next, min(end, step.End)
		}
		v.Partitions++
	}
	if len(topics) == 0 {
		err = v.addPrefix(ctx, c, patience)
	}
	return v, err
}

// begin returns the tiered partitions of the named topics, or of all. It adds the late objects of a named topic that is no
// longer tiered, and fails if that topic has none.
func (v *Verification) begin(ctx context.Context, c *ops.Client, topics []string, patience time.Duration) (Report, error) {
	first, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	report, err := describe(first, c, topics)
	others := report.untiered(topics)
	if err != nil || len(others) == 0 {
		return report, err
	}

	var all Verification
	if err := all.addPrefix(ctx, c, patience); err != nil {
		return report, err
	}
	for _, name := range others {
		if !slices.ContainsFunc(all.Late, func(l Late) bool { return l.Topic == name }) {
			return report, notTiered(name)
		}
	}
	v.Late = slices.DeleteFunc(all.Late, func(l Late) bool { return !slices.Contains(others, l.Topic) })
	return report, nil
}

// addPrefix adds the findings outside the tiered topics.
func (v *Verification) addPrefix(ctx context.Context, c *ops.Client, patience time.Duration) error {
	prefix, err := verifyStep(ctx, c, &remotestorage.Request{Action: remotestorage.VerifyPrefix}, nil, patience)
	v.add("", -1, prefix)
	v.DeletedTopics = prefix.Deleted

	for _, bound := range prefix.Untiered {
		req := remotestorage.Request{Action: remotestorage.Verify, Topics: []string{bound.Topic}, Partition: bound.Partition, From: math.MaxInt64}
		if exact, err := verifyStep(ctx, c, &req, new(int32(-1)), patience); err == nil {
			v.add(bound.Topic, bound.Partition, remotestorage.Verified{Late: exact.Late, LateBytes: exact.LateBytes})
		} else { // A topic that is not tiered must not fail a verification, as for a missing permission.
			v.Late = append(v.Late, bound)
		}
	}
	return err
}

// CheckManifests fails if another cluster has continued any partition in the prefix, and otherwise unless the prefix has
// the committed manifest of every partition. It downloads no records.
func CheckManifests(ctx context.Context, c *ops.Client, r Report, patience time.Duration) (missing error) {
	for _, p := range r.Partitions {
		req := remotestorage.Request{Action: remotestorage.Verify, Topics: []string{p.Topic}, Partition: p.Partition, From: math.MaxInt64}
		switch step, err := verifyStep(ctx, c, &req, &p.Leader, patience); {
		case err != nil:
			return fmt.Errorf("check the manifest of %s/%d: %w", p.Topic, p.Partition, err)
		case step.LaterTerm != "":
			return ops.Errorf(ops.Conflict, "another cluster has continued %s/%d in a later term (%s), as after a restore, so this "+
				"cluster could not upload after a claim. Either keep that cluster and retire this one, or stop both, run sluice recover with "+
				"the bucket's settings on this one's data directories, and claim then", p.Topic, p.Partition, step.LaterTerm)
		case len(step.Bad) > 0 && missing == nil:
			missing = ops.Errorf(ops.Conflict, "check the manifest of %s/%d: %s; the URL may be wrong, or another cluster has replaced it",
				p.Topic, p.Partition, step.Bad[0].Reason)
		}
	}
	return missing
}

// FindLate returns the late objects of the named topics, or those of all with the unknown topic ids. It downloads no records.
func FindLate(ctx context.Context, c *ops.Client, topics []string, patience time.Duration) (Verification, error) {
	var v Verification
	report, err := v.begin(ctx, c, topics, patience)
	if err != nil {
		return v, err
	}
	for _, p := range report.Partitions {
		req := remotestorage.Request{Action: remotestorage.Verify, Topics: []string{p.Topic}, Partition: p.Partition, From: math.MaxInt64}
		step, err := verifyStep(ctx, c, &req, &p.Leader, patience)
		if err == nil && len(step.Bad) > 0 {
			err = ops.Errorf(ops.Conflict, "%s; see sluice remote verify", step.Bad[0].Reason)
		}
		if err != nil {
			return v, fmt.Errorf("list %s/%d: %w", p.Topic, p.Partition, err)
		}
		v.add(p.Topic, p.Partition, step)
	}
	if len(topics) == 0 {
		err = v.addPrefix(ctx, c, patience)
	}
	return v, err
}

// PlanPruneTopic counts the objects of a topic id. It fails unless PruneTopic may delete them.
func PlanPruneTopic(ctx context.Context, c *ops.Client, id string, patience time.Duration) (remotestorage.Verified, error) {
	return verifyStep(ctx, c, &remotestorage.Request{Action: remotestorage.PlanPruneTopic, TopicID: id}, nil, patience)
}

// PruneTopic deletes all objects of a topic id that no topic has.
func PruneTopic(ctx context.Context, c *ops.Client, id string, patience time.Duration) error {
	for {
		step, err := verifyStep(ctx, c, &remotestorage.Request{Action: remotestorage.PruneTopic, TopicID: id}, nil, patience)
		if err != nil || step.Objects == 0 {
			return err
		}
	}
}

// Prune deletes the late objects of a partition. Patience applies to each request, so distance only slows a list of them.
func Prune(ctx context.Context, c *ops.Client, l Late, patience time.Duration) error {
	req := remotestorage.Request{Action: remotestorage.Prune, Topics: []string{l.Topic}, Partition: l.Partition}
	_, err := verifyStep(ctx, c, &req, new(int32(-1)), patience)
	return err
}

func (v *Verification) add(topic string, partition int32, step remotestorage.Verified) {
	v.Objects, v.Bytes, v.UnknownTopics = v.Objects+step.Objects, v.Bytes+step.Bytes, append(v.UnknownTopics, step.Unknown...)
	if step.Late > 0 {
		v.Late = append(v.Late, Late{Topic: topic, Partition: partition, Objects: step.Late, Bytes: step.LateBytes})
	}
	for _, bad := range step.Bad {
		v.Bad = append(v.Bad, BadObject{topic, partition, bad})
	}
}

// verifyStep sends a request to a partition's leader, which it looks up again after a failure, or with nil to any broker.
func verifyStep(ctx context.Context, c *ops.Client, req *remotestorage.Request, leader *int32, patience time.Duration) (remotestorage.Verified, error) {
	retries, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	return ops.Get(retries, c, func(c *ops.Client) (v remotestorage.Verified, err error) {
		var resp *remotestorage.Response
		if leader == nil {
			resp, err = send(ctx, c, req)
		} else if err = findLeader(retries, c, req, leader); err == nil {
			if resp, err = send(ctx, c.Broker(int(*leader)), req); err != nil {
				*leader = -1
			}
		}
		switch {
		case errors.Is(err, kerr.TopicAuthorizationFailed):
			return v, ops.Errorf(ops.Denied, "the Read permission on the topic is missing")
		case resp != nil && errors.Is(err, kerr.PolicyViolation) && resp.ErrorMessage != nil:
			return v, ops.Errorf(ops.Conflict, "%s", *resp.ErrorMessage)
		case err != nil:
			return v, err
		}
		return resp.Verified, nil
	})
}

func findLeader(ctx context.Context, c *ops.Client, req *remotestorage.Request, leader *int32) error {
	if *leader >= 0 {
		return nil
	}
	all, err := c.Topics(ctx, req.Topics...)
	if err != nil {
		return err
	}
	p, ok := all[0].Partitions[req.Partition]
	if !ok || p.Leader < 0 {
		return kerr.LeaderNotAvailable
	}
	*leader = p.Leader
	return nil
}
