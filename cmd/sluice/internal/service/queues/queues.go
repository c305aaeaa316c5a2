package queues

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/sluicelog/sluice/cmd/sluice/internal/groupadmin"
	"github.com/sluicelog/sluice/cmd/sluice/internal/redrive"
	"github.com/sluicelog/sluice/cmd/sluice/internal/service"
	"github.com/sluicelog/sluice/cmd/sluice/internal/service/groups"
	"github.com/sluicelog/sluice/cmd/sluice/internal/service/settings"
)

// Queue is a share group.
type Queue struct {
	groups.Group
	DeadLetterTopic string `json:"dead_letter_topic,omitempty"`
}

// List returns the share groups with their backlog, sorted by name.
func List(ctx context.Context, c *service.Client) ([]Queue, error) {
	all, err := groups.List(ctx, c)
	if err != nil {
		return nil, err
	}
	all = slices.DeleteFunc(all, func(g groups.Group) bool { return !strings.EqualFold(g.Type, string(groupadmin.Share)) })
	var resources []settings.Resource
	for _, g := range all {
		resources = append(resources, settings.Group(g.Name))
	}
	deadLetters, err := settings.Values(ctx, c, resources, "errors.deadletterqueue.topic.name")
	if err != nil {
		return nil, err
	}
	_ = groups.AddLag(ctx, c, all) // The backlog stays unknown.
	found := make([]Queue, len(all))
	for i, g := range all {
		found[i] = Queue{g, deadLetters[g.Name]}
	}
	return found, nil
}

// Redrive sends dead letters back to their topics. The result is valid after an error too.
func Redrive(ctx context.Context, c *service.Client, o redrive.Options) (redrive.Result, error) {
	o.Group, o.Timeout = cmp.Or(o.Group, "sluice-redrive-"+o.Topic), cmp.Or(o.Timeout, 10*time.Second)
	if err := checkRedrive(ctx, c, o); err != nil {
		return redrive.Result{}, err
	}
	writer, err := c.With(redrive.ClientOptions(o.Group)...)
	if err != nil {
		return redrive.Result{}, err
	}
	defer writer.Close()
	result, err := redrive.Run(ctx, writer.Retrying(), o)
	switch {
	case errors.Is(err, redrive.ErrUnrecoverable):
		err = service.Errorf(service.NotFound, "%w", err)
	case err != nil:
		err = fmt.Errorf("redrive stopped, and can be repeated: %w", err)
	}
	return result, err
}

func checkRedrive(ctx context.Context, c *service.Client, o redrive.Options) error {
	if o.Limit < 0 || o.To == o.Topic {
		return service.Errorf(service.Invalid, "the limit must not be negative, and the target must differ from the dead-letter topic")
	}
	ctx, cancel := context.WithTimeout(ctx, o.Timeout)
	defer cancel()
	if _, err := c.Topics(ctx, slices.Compact([]string{o.Topic, cmp.Or(o.To, o.Topic)})...); err != nil {
		return err
	}
	g, err := groups.Lookup(ctx, c, o.Group, false)
	if err != nil {
		return err
	}
	if g.Type == groupadmin.Share {
		return service.Errorf(service.Conflict, "share group %q cannot store the progress%s", o.Group,
			c.Style.Advice(service.ShareProgressGroup, o.Group))
	}
	return groups.RequireEmpty(c, g, "store the progress in")
}
