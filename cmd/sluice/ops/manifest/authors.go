package manifest

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"
	"go.yaml.in/yaml/v4"

	"github.com/sluicelog/sluice/cmd/sluice/calls/authors"
	"github.com/sluicelog/sluice/cmd/sluice/ops"
	"github.com/sluicelog/sluice/cmd/sluice/ops/access"
	"github.com/sluicelog/sluice/controller/acl"
	"github.com/sluicelog/sluice/controller/config"
)

// author names the user that a job of a declared topic, queue or view runs as.
type author struct {
	authors.Job
	at place
}

// authorEntry is the file's form of an author.
type authorEntry struct {
	Kind      authors.JobKind `yaml:"kind"`
	Name      string          `yaml:"name"`
	Principal string          `yaml:"principal"`
	Groups    []string        `yaml:"groups,omitempty,flow"`
	Host      string          `yaml:"host,omitempty"`
	Stopped   string          `yaml:"stopped,omitempty"`
}

var authorKinds = []authors.JobKind{authors.View, authors.AckedRetention, authors.DeadLetters, authors.ShareFilter}

// exportAuthors omits the running jobs of super users, for whom the user who applies the file stands in.
func (f *File) exportAuthors(ctx context.Context, c *ops.Client) error {
	report, err := access.JobsToCopy(ctx, c)
	for _, j := range report.Jobs {
		if j.Author != "" && (!j.SuperUser || j.Stopped != "") {
			f.authors = append(f.authors, author{Job: j})
		}
	}
	if access.ChecksNoAuthors(err) {
		return nil
	} else if errors.Is(err, kerr.ClusterAuthorizationFailed) {
		return fmt.Errorf("views, queues and acked retention are exported with their authors, which needs Describe on the cluster: %w", err)
	}
	return err
}

// hasJobs reports whether the sections export anything that has an author. Without it, apply would restart a stopped job.
func (f *File) hasJobs(sections []string) bool {
	acked := func(t topic) bool { return t.Config[config.RetentionPolicyKey] == "acked" }
	return slices.Contains(sections, "views") && len(f.views) > 0 || slices.Contains(sections, "queues") && len(f.queues) > 0 ||
		slices.Contains(sections, "topics") && slices.ContainsFunc(f.topics, acked)
}

// authorEntries returns the authors of what the sections export.
func (f *File) authorEntries(sections []string) (all []authorEntry) {
	in := make(map[string]string) // the section of each topic
	for _, t := range f.topics {
		in[t.Name] = "topics"
	}
	for _, q := range f.queues {
		in[q.Topic.Name], in[q.deadLetterTopic] = "queues", "queues"
	}
	for _, v := range f.views {
		in[v.Name] = "views"
	}
	for _, a := range f.authors {
		ofTopic := a.Kind == authors.View || a.Kind == authors.AckedRetention
		if slices.Contains(sections, in[a.Name]) && (ofTopic || in[a.Name] == "queues" && slices.Contains(authorKinds, a.Kind)) {
			all = append(all, authorEntry{a.Kind, a.Name, a.Author, a.Groups.Names(), a.Host, a.Stopped})
		}
	}
	return all
}

func (r *reader) author(n *yaml.Node) author {
	fields := r.mapping(n, "an author", "kind", "name", "principal", "groups", "host", "stopped")
	a := author{authors.Job{
		Kind: authors.JobKind(r.required(n, fields, "kind")), Name: r.required(n, fields, "name"), Author: r.required(n, fields, "principal"),
		Host: r.text(fields["host"]), Stopped: r.text(fields["stopped"]),
	}, r.at(n)}
	if !strings.Contains(a.Author, ":") {
		a.Author = "User:" + a.Author
	}
	var err error
	if a.Groups, err = acl.NewGroups(r.texts(fields["groups"])...); err != nil {
		r.failf(n, "%v", err)
	}
	if !slices.Contains(authorKinds, a.Kind) {
		r.failf(n, "the kind of an author must be one of %s", authorKinds)
	}
	return a
}

// leftOut returns the reason why a view must not be created, or nil. Its author could be allowed until the ACLs are applied.
func (p *planner) leftOut(view string) error {
	i := slices.IndexFunc(p.file.authors, func(a author) bool { return a.Kind == authors.View && a.Name == view && a.Stopped != "" })
	if i < 0 || p.existing[view] != nil {
		return nil
	}
	return p.file.authors[i].at.conflict("view %s is left out, because it was stopped: %s", view, p.file.authors[i].Stopped)
}

// authors checks that the client may name the authors, and sets those that no other step has set.
func (p *planner) authors(ctx context.Context, c *ops.Client) error {
	report, err := access.Jobs(ctx, c, authors.JobQuery{MetadataOnly: true})
	if access.ChecksNoAuthors(err) {
		return nil
	} else if err != nil {
		return p.file.authors[0].at.wrap(err)
	}
	changed, current, applied := make(map[string]bool), report.Jobs, []authors.Job(nil)
	for _, change := range p.Changes {
		changed[change.Name] = true
	}
	for _, a := range p.file.authors {
		same := func(j authors.Job) bool { return j.Kind == a.Kind && j.Name == a.Name }
		change := Change{Action: update, Kind: "author", Name: a.Name}.to(string(a.Kind), a.Author+authors.InGroups(a.Groups))
		switch i := slices.IndexFunc(current, same); {
		case a.Kind == authors.View && p.leftOut(a.Name) != nil:
			continue
		case i >= 0 && current[i].Author == a.Author && current[i].Groups == a.Groups && current[i].Host == a.Host && !changed[a.Name]:
			continue
		case i >= 0:
			change.From = new(current[i].Author + authors.InGroups(current[i].Groups))
		case !changed[a.Name] && !p.pending[a.Name]:
			return a.at.invalid("%s has no job of kind %s, and the file creates none", a.Name, a.Kind)
		}
		if err := access.HandOver(ctx, c, a.Job, true); err != nil {
			return a.at.wrap(err)
		}
		p.add(a.at, []Change{change}, func(ctx context.Context, c *ops.Client) error {
			if !slices.ContainsFunc(applied, same) {
				report, err := access.Jobs(ctx, c, authors.JobQuery{MetadataOnly: true})
				if applied = report.Jobs; err != nil {
					return err
				}
			}
			i := slices.IndexFunc(applied, same)
			if i < 0 {
				return ops.Errorf(ops.NotFound, "%s has no job of kind %s", a.Name, a.Kind)
			}
			a.Target = applied[i].Target
			return access.HandOver(ctx, c, a.Job, false)
		})
	}
	return nil
}
