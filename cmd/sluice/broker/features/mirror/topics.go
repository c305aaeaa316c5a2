package mirror

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicelog/sluice/cmd/sluice/calls/authors"
	"github.com/sluicelog/sluice/controller/acl"
	"github.com/sluicelog/sluice/controller/config"
	"github.com/sluicelog/sluice/controller/group"
	"github.com/sluicelog/sluice/controller/meta"
	"github.com/sluicelog/sluice/kafkaproto"
	async "github.com/sluicelog/sluice/kafkaproto/task"
)

// perRequest is how many topics or groups are read from the source at once, and then applied in parallel. Each such
// step takes about four round trips, so requestTimeout holds 10,000 groups of one broker at 150 ms.
const perRequest = 100

// compilePattern returns an expression that matches whole names.
func compilePattern(pattern string) (*regexp.Regexp, error) {
	if _, err := regexp.Compile(pattern); err != nil {
		return nil, err
	}
	return regexp.Compile("^(?:" + pattern + ")$")
}

// inParallel calls step for each item and returns the notes in the order of the items.
func inParallel[T any](ctx context.Context, items []T, step func(T, *notes)) notes {
	found := make([]notes, len(items))
	async.Parallel(ctx, len(items), func(i int) { step(items[i], &found[i]) })
	return slices.Concat(found...)
}

// syncMetadata copies topics, partition counts, settings and ACLs. It may rely on a search for hidden topics that is
// younger than maxAge.
func (r *runner) syncMetadata(ctx context.Context, m *meta.Mirror, maxAge time.Duration) (found notes) {
	if r.image.Load().Topic(group.OffsetsTopic) == nil {
		found.fail(gapCluster, "", "", r.o.EnsureTopic(group.OffsetsTopic))
	}
	pattern, invalid := compilePattern(m.Pattern)
	all, err := r.source.catalog(ctx, m, nil)
	if err = cmp.Or(invalid, err); err != nil {
		found.fail(gapSource, "", "", err)
		return found
	}
	var names []string
	for name, t := range all.topics {
		link := r.image.Load().Mirrored(name)
		if link != nil && link.Mirror == m.Name || !t.IsInternal && !meta.IsInternal(name) && pattern.MatchString(name) {
			names = append(names, name)
		}
	}
	if slices.Sort(names); len(names) == 0 {
		found.fail(gapTopics, "", "", fmt.Errorf("the source shows no topic that matches %.200q; correct that pattern, or the ACLs of the mirror's login", m.Pattern))
	}
	found = append(found, r.hiddenTopics(ctx, m, all, maxAge)...)
	// A topic's ACLs come first. Otherwise a wildcard Allow would expose its records until its Deny arrives.
	failures := r.syncFacts(ctx, m, names)
	if found = slices.Concat(found, failures, r.checkGroupsVisible(ctx, m)); slices.ContainsFunc(failures, isFailure) && m.ACLs {
		names = slices.DeleteFunc(names, func(name string) bool {
			missing := r.image.Load().Topic(name) == nil
			if missing {
				found.fail(gapTopics, name, "", errors.New("not copied before its ACLs"))
			}
			return missing
		})
	}
	// A further pass handles a view whose source is new, a topic with both new partitions and new settings, and a
	// race with another broker.
	const passes = 3
	s := topicSync{r: r, m: m, source: all, defaults: localDefaults(r.o.Config), jobs: r.sourceJobs(ctx, m, authors.JobQuery{MetadataOnly: true})}
	for pass := 1; pass <= passes; pass++ {
		s.again, s.last = nil, pass == passes
		for chunk := range slices.Chunk(names, perRequest) {
			found = append(found, s.sync(ctx, chunk)...)
		}
		names = s.again
	}
	return slices.Concat(found, r.checkChain(ctx, m), r.checkSchemas(m, all))
}

// topicSync is one copy of the source's topic metadata.
type topicSync struct {
	r        *runner
	m        *meta.Mirror
	source   catalog
	defaults map[string]string
	jobs     sourceJobs
	last     bool // no further pass follows

	mu    sync.Mutex
	again []string
}

func (s *topicSync) sync(ctx context.Context, names []string) (found notes) {
	img := s.r.image.Load() // read before the source, so that the controller rejects stale settings
	req := kmsg.NewPtrDescribeConfigsRequest()
	for _, name := range names {
		req.Resources = append(req.Resources, kmsg.DescribeConfigsRequestResource{ResourceType: kmsg.ConfigResourceTypeTopic, ResourceName: name})
	}
	agreed, err := s.r.source.agreedSettings(ctx, req.Resources)
	found.fail(gapSource, "", "", err)
	return append(found, inParallel(ctx, names, func(name string, found *notes) {
		described := agreed[name]
		if described == nil {
			return
		}
		if err := kerr.ErrorForCode(cmp.Or(s.source.topics[name].ErrorCode, described.ErrorCode)); err != nil {
			found.fail(gapTopics, name, "", explain(err))
			return
		}
		overrides, unsupported := overridesFor(described.Configs, s.defaults, img.FeatureLevel())
		var kept []string
		var own map[string]string
		if local := img.Topic(name); local != nil {
			own = local.Config
			kept = keepProtected(s.r.o.Config.Layers(), local.Config, img.Mirrored(name), overrides)
		}
		var ofAuthor notes
		author, create := s.jobs.ofTopic(img, name, overrides, &ofAuthor)
		if !create {
			*found = ofAuthor
			return
		}
		cmd, err := s.plan(img, name, overrides, author)
		if cmd != nil && err == nil {
			if _, err = s.r.submit(ctx, *cmd); !s.last {
				s.mu.Lock()
				defer s.mu.Unlock()
				s.again = append(s.again, name)
				return
			}
		}
		*found = ofAuthor
		if found.fail(gapTopics, name, "", err); len(unsupported) > 0 {
			found.fail(gapTopicSettings, name, "", errors.New("unsupported settings are not copied: "+strings.Join(unsupported, ", ")))
		}
		if len(kept) > 0 {
			found.fail(gapTopicSettings, name, "", protectedError(kept))
		}
		if dropped := droppedSettings(described.Configs, s.defaults, own); dropped != "" {
			found.warnf(name, "", "not copied: %s", dropped)
		}
	})...)
}

// plan returns the command that brings a topic up to date, or nil if it needs none.
func (s *topicSync) plan(img *meta.Image, name string, overrides map[string]string, author *meta.Author) (*meta.SyncMirror, error) {
	remote, local, link := s.source.topics[name], img.Topic(name), img.Mirrored(name)
	cmd := &meta.SyncMirror{
		Mirror: s.m.Name, Version: s.m.Version, Topic: name,
		SourceID: kafkaproto.TopicID(remote.TopicID), Partitions: int32(len(remote.Partitions)), Config: overrides, Author: author,
	}
	if local == nil {
		if len(remote.Partitions) > 0 {
			cmd.Replication = int16(len(remote.Partitions[0].Replicas))
		}
		if s.r.require(s.m, acl.Create, acl.Cluster()) == nil {
			return cmd, s.authorizeSettings(cmd)
		}
		return cmd, cmp.Or(s.r.require(s.m, acl.Create, acl.Topic(name)), s.authorizeSettings(cmd))
	}
	if link == nil || link.Mirror != s.m.Name {
		return nil, errors.New("not copied, because a local topic has this name; delete that topic or narrow the mirror's topics")
	}
	cmd.LocalID, cmd.LocalVersion = local.ID, local.Version
	switch _, err := s.source.topic(link); {
	case err != nil:
		return nil, err
	case !local.IsView() && len(remote.Partitions) > len(local.Partitions):
		return cmd, s.r.require(s.m, acl.Alter, acl.Topic(name))
	case inSync(local.Config, link.Copied, overrides) && sameAuthor(author, local.Author()):
		return nil, nil
	}
	return cmd, cmp.Or(s.r.require(s.m, acl.AlterConfigs, acl.Topic(name)), s.authorizeSettings(cmd))
}

// authorizeSettings checks the settings that make the broker read or delete records.
func (s *topicSync) authorizeSettings(cmd *meta.SyncMirror) error {
	if viewed := cmd.Config[config.ViewSource]; viewed != "" {
		// Otherwise the source could expose any local topic through a view.
		if link := s.r.image.Load().Mirrored(viewed); s.r.image.Load().Topic(viewed) != nil && (link == nil || link.Mirror != s.m.Name) {
			return errors.New("not copied, because it is a view of a topic that is not in this mirror")
		}
		return s.r.require(s.m, acl.Read, acl.Topic(viewed))
	}
	if cmd.Config["retention.acked.groups"] != "" || cmd.Config[retentionPolicy] == acked {
		return s.r.require(s.m, acl.Delete, acl.Topic(cmd.Topic))
	}
	return nil
}
