package mirror

import (
	"context"
	"errors"
	"maps"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicelog/sluice/controller/meta"
)

const (
	// searchInterval is how often a mirror lists the replicas of its source.
	searchInterval = time.Minute
	// searchTimeout keeps one source broker that hangs from using up the time for copying the topics.
	searchTimeout = requestTimeout / 4
)

// search has the topics that match a pattern, and of which the source's brokers have replicas.
type search struct {
	pattern string
	at      time.Duration // on the monotonic clock
	topics  []string
	// complete is true if every broker has listed all its directories.
	complete bool
}

// hiddenTopics reports the topics that the pattern matches and that the mirror's login may not describe. A listing omits
// them silently.
func (r *runner) hiddenTopics(ctx context.Context, m *meta.Mirror, listed catalog, maxAge time.Duration) notes {
	names, areAll := spelledOut(m.Pattern)
	if areAll {
		return r.deniedTopics(ctx, m, listed, names)
	}

	stored := r.search(ctx, m.Pattern, maxAge)
	found := r.deniedTopics(ctx, m, listed, append(names, stored.topics...))
	if !stored.complete {
		found = append(found, r.checkNewTopicsVisible(ctx, m)...)
	}
	return found
}

// search lists the source's replicas, unless the last search is younger than maxAge.
func (r *runner) search(ctx context.Context, pattern string, maxAge time.Duration) search {
	now := r.o.Clock.Steady()
	if last := r.searched.Load(); last != nil && last.pattern == pattern && now-last.at < maxAge {
		return *last
	}

	ctx, cancel := context.WithTimeout(ctx, searchTimeout)
	defer cancel()
	if !r.source.mayListReplicas(ctx) {
		return search{}
	}

	next := search{pattern: pattern, at: now}
	next.topics, next.complete = r.source.storedTopics(ctx, pattern)
	r.searched.Store(&next)
	return next
}

// deniedTopics asks for each name that the listing lacks.
func (r *runner) deniedTopics(ctx context.Context, m *meta.Mirror, listed catalog, names []string) (found notes) {
	names = slices.DeleteFunc(names, func(name string) bool { return listed.topics[name] != nil })
	if len(names) == 0 {
		return nil
	}

	slices.Sort(names)
	names = slices.Compact(names)
	asked, err := r.source.catalog(ctx, m, names)
	found.fail(gapSource, "", "", err)
	for _, name := range names {
		if asked.denies(name) {
			found.fail(gapTopics, name, "", explain(kerr.TopicAuthorizationFailed))
		}
	}
	return found
}

// checkNewTopicsVisible is for a source that does not list its replicas. It reports a gap if the login could not see a
// topic with an unforeseen name.
func (r *runner) checkNewTopicsVisible(ctx context.Context, m *meta.Mirror) (found notes) {
	name := "sluice-mirror-probe"
	if pattern, err := regexp.Compile(m.Pattern); err == nil {
		prefix, _ := pattern.LiteralPrefix()
		name = prefix + name
	}

	asked, err := r.source.catalog(ctx, m, []string{name})
	found.fail(gapSource, "", "", err)
	if asked.denies(name) {
		found.fail(gapTopics, "", "", errors.New("the source may hide topics from the mirror's login, and does not list the replicas of all its brokers; "+
			"grant the login Describe on the source's cluster and check those brokers, or name each topic in --topics"))
	}
	return found
}

func (c catalog) denies(topic string) bool {
	t := c.topics[topic]
	return t != nil && t.ErrorCode == kerr.TopicAuthorizationFailed.Code
}

// storedTopics returns the matching topics of which the source's brokers have replicas. That needs Describe on the cluster,
// and no permission on the topics.
func (s source) storedTopics(ctx context.Context, pattern string) (names []string, complete bool) {
	whole, err := compilePattern(pattern)
	if err != nil {
		return nil, false
	}

	stored := make(map[string]bool)
	complete = true
	for _, shard := range s.RequestSharded(ctx, kmsg.NewPtrDescribeLogDirsRequest()) {
		resp, responded := shard.Resp.(*kmsg.DescribeLogDirsResponse)
		if shard.Err != nil || !responded || len(resp.Dirs) == 0 { // Before version 3, a denial is an empty list.
			complete = false
			continue
		}
		for _, dir := range resp.Dirs {
			complete = complete && dir.ErrorCode == 0
			for _, t := range dir.Topics {
				stored[t.Topic] = true
			}
		}
	}

	maps.DeleteFunc(stored, func(name string, _ bool) bool { return meta.IsInternal(name) || !whole.MatchString(name) })
	return slices.Collect(maps.Keys(stored)), complete
}

// mayListReplicas spares the source a request that it would deny or does not know.
func (s source) mayListReplicas(ctx context.Context) bool {
	offered, err := s.apis(ctx)
	if _, known := offered[kmsg.DescribeLogDirs]; err != nil || !known {
		return false
	}
	allowed, err := s.mayDescribeCluster(ctx, offered)
	return allowed && err == nil
}

// spelledOut returns the alternatives of a pattern that are topic names which it matches, and whether it has no others.
func spelledOut(pattern string) (names []string, areAll bool) {
	whole, err := compilePattern(pattern)
	if err != nil {
		return nil, false
	}

	areAll = true
	for name := range strings.SplitSeq(strings.NewReplacer(`\.`, ".", "(", "", ")", "").Replace(pattern), "|") {
		switch {
		case meta.CheckTopicName(name) != nil || !whole.MatchString(name):
			areAll = false
		case !meta.IsInternal(name):
			names = append(names, name)
		}
	}
	return names, areAll
}
