package manifest

import (
	"cmp"
	"context"
	"fmt"
	"log/slog"
	"slices"
	"strings"

	"github.com/sluicelog/sluice/controller/config"
)

// The settings that a broker applies at start.
const (
	FileKey      = "sluice.apply.file"
	TopicsKey    = "sluice.create.topics"
	separatorKey = "sluice.create.topics.separator"
)

// FromSettings returns what a broker's settings declare, or nil. An invalid topic list is returned as ignored, and left
// out of the file.
func FromSettings(s *config.Static) (f *File, ignored, err error) {
	path, list := s.Get(FileKey), s.Get(TopicsKey)
	if path == "" && list == "" {
		return nil, nil, nil
	}
	if f = new(File); path != "" {
		if f, err = Load(path); err != nil {
			return nil, nil, fmt.Errorf("%s: %w", FileKey, err)
		}
	}
	extended := *f
	if ignored = extended.addTopics(list, s.Get(separatorKey)); ignored != nil {
		return f, ignored, nil
	}
	return &extended, nil, nil
}

// Startup applies a file at a broker's start. A later attempt covers only the resources that have failed, so it does not
// undo what an operator has changed meanwhile.
type Startup struct {
	File *File
	Log  *slog.Logger

	failed failures // nil until an attempt has completed
}

// Attempt returns one line for each optional resource that is not applied. An error concerns the file as a whole.
func (s *Startup) Attempt(ctx context.Context, c Cluster) (unapplied []string, err error) {
	c.Unattended = true
	plan, err := s.File.compare(ctx, c, s.failed)
	if err != nil {
		return nil, err
	}
	for _, c := range plan.Changes {
		if c.Action == update || c.Kind == "acl" { // It may undo what an operator has done since the last start.
			s.Log.Info("applying a declared change", "kind", c.Kind, "name", c.Name, "field", c.Field, "from", *cmp.Or(c.From, new("")), "to", c.To)
		}
	}
	if err := plan.Apply(ctx); err != nil {
		return nil, err
	}
	if s.failed == nil || len(plan.Changes) > 0 {
		for _, err := range plan.Skipped {
			s.Log.Warn("a topic keeps partitions or replicas that differ from its declaration, or a view or a user is left out", "error", err)
		}
	}
	if s.failed = plan.failed; len(s.failed) == 0 {
		s.Log.Info("applied the declared resources", "changes", len(plan.Changes))
	}
	for r, err := range s.failed {
		unapplied = append(unapplied, strings.Join(strings.Fields(cmp.Or(r.name, "ACLs")+": "+err.Error()), " "))
	}
	slices.Sort(unapplied)
	if more := len(unapplied) - maxErrors; more > 0 {
		unapplied = append(unapplied[:maxErrors], fmt.Sprintf("%d more", more))
	}
	return unapplied, ctx.Err()
}
