package groupadmin

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/sluicelog/sluice/cmd/sluice/ops/retry"
	"github.com/sluicelog/sluice/kafkaproto/coverage"
	"github.com/sluicelog/sluice/kafkaproto/memory"
)

// Type is a group's protocol, as ListGroups spells it.
type Type string

// The group types. Missing is the type of a group that does not exist.
const (
	Missing  Type = ""
	Classic  Type = "classic"
	Consumer Type = "consumer"
	Share    Type = "share"
	Streams  Type = "streams"
)

// Group is the membership of a group.
type Group struct {
	Name         string
	Type         Type
	State        string
	ProtocolType string
	Assignor     string
	Coordinator  int32
	Members      []Member
}

// Member is one member of a group.
type Member struct {
	ID         string
	InstanceID *string
	ClientID   string
	Host       string
	Subscribed []string
	Assigned   []Partition
}

// Partition names a partition.
type Partition struct {
	Topic  string
	Number int32
}

func (m *Member) assign(topic string, partitions []int32) {
	for _, n := range partitions {
		m.Assigned = append(m.Assigned, Partition{topic, n})
	}
}

// Topics returns the topics that the members subscribe to or are assigned.
func (g Group) Topics() map[string]bool {
	topics := make(map[string]bool)
	for _, m := range g.Members {
		for _, topic := range m.Subscribed {
			topics[topic] = true
		}
		for _, p := range m.Assigned {
			topics[p.Topic] = true
		}
	}
	return topics
}

// Admin sends the requests.
type Admin struct {
	cl  retry.Client
	adm *kadm.Client
	// partial is nil if the failure of one group fails the operation.
	partial *partial
}

// New returns an Admin that uses cl.
func New(cl retry.Client) Admin { return Admin{cl: cl, adm: kadm.NewClient(cl.Client)} }

// retrying repeats an attempt, which must send its requests through the Admin that it receives.
func (a Admin) retrying(ctx context.Context, attempt func(Admin) error) error {
	return a.cl.Do(ctx, func(cl *kgo.Client) error {
		return attempt(Admin{retry.Client{Client: cl, ConnectOptions: a.cl.ConnectOptions}, kadm.NewClient(cl), a.partial})
	})
}

// List returns all groups, sorted by name. If only some brokers fail, it returns the groups of the others with the error.
// It does the same if a shard stays without a coordinator. That error satisfies coverage.IsGap, and is only a warning.
func (a Admin) List(ctx context.Context) ([]kadm.ListedGroup, error) {
	var gap error
	retryUntil := patienceEnd(ctx)
	found, err := retry.List(ctx, func(ctx context.Context) (all []kadm.ListedGroup, err error) {
		err = a.retrying(ctx, func(a Admin) (err error) {
			all, err = a.listOnce(ctx)
			if coverage.IsGap(err) && time.Now().After(retryUntil) {
				gap = err
				return nil
			}
			return err
		})
		return all, err
	}, a.listOnce)
	if err := memory.HoldFrom(ctx).Grow(len(found) * groupBytes); err != nil {
		return nil, err
	}
	return found, cmp.Or(err, gap)
}

func (a Admin) listOnce(ctx context.Context) ([]kadm.ListedGroup, error) {
	return coverage.Groups(ctx, a.cl.Client)
}

// Delete deletes an empty group with its offsets or share state.
func (a Admin) Delete(ctx context.Context, group string) error {
	attempts := 0
	return a.retrying(ctx, func(a Admin) error {
		attempts++
		res, err := a.adm.DeleteGroup(ctx, group)
		if err = cmp.Or(err, res.Err); attempts > 1 && errors.Is(err, kerr.GroupIDNotFound) {
			return nil // an attempt whose response was lost has deleted it
		}
		return ExplainDenial(err, "Delete", group)
	})
}

// responseError is an error code of a response, with the broker's message.
type responseError struct {
	group   string
	code    *kerr.Error
	message string
}

func (e *responseError) Unwrap() error { return e.code }

func (e *responseError) Error() string {
	text := strings.TrimSuffix(cmp.Or(e.message, e.code.Description), ".")
	return fmt.Sprintf("group %q: %s (%s)", e.group, text, e.code.Message)
}

func errorOf(group string, code int16, message *string) error {
	if code == 0 {
		return nil
	}
	return &responseError{group, kerr.TypedErrorForCode(code), *cmp.Or(message, new(""))}
}
