package mirror

import (
	"context"
	"errors"
	"maps"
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

// search is what a source hides of the topics that match a pattern.
type search struct {
	pattern string
	at      time.Duration // on the monotonic clock
	// denied has the sorted topics of which the source's brokers have replicas, and that the login may not describe.
	denied []string
	// mayHideMore is true if a broker has not listed its replicas, and the login could not see every matching name.
	mayHideMore bool
}

// hiddenTopics reports the topics that the pattern matches and that the mirror's login may not describe. A listing omits
// them silently. Only a topic that the pattern names fails to copy, because ACLs may exclude the others on purpose.
func (r *runner) hiddenTopics(ctx context.Context, m *meta.Mirror, listed catalog, maxAge time.Duration) (found notes) {
	named, areAll := spelledOut(m.Pattern)
	denied, err := r.source.denied(ctx, m, listed, named)
	found.fail(gapSource, "", "", err)
	for _, name := range denied {
		found.fail(gapTopics, name, "", explain(kerr.TopicAuthorizationFailed))
	}
	if areAll {
		return found
	}

	s, err := r.search(ctx, m, listed, maxAge)
	found.fail(gapSource, "", "", err)
	for _, name := range s.denied {
		if listed.topics[name] == nil && !slices.Contains(denied, name) {
			found.fail(gapHidden, name, "", errors.New("the source denies access to it"))
		}
	}
	if s.mayHideMore {
		found.fail(gapHidden, "", "", errors.New("the source may hide topics from the mirror's login, and does not list the replicas of all its brokers; "+
			"grant the login Describe on the source's cluster and check those brokers, or name each topic in --topics"))
	}
	return found
}

// search returns the last search if that is younger than maxAge. Unless maxAge is 0, it does not ask again for a topic that
// is still stored and still not listed, because the source audits each denial.
func (r *runner) search(ctx context.Context, m *meta.Mirror, listed catalog, maxAge time.Duration) (search, error) {
	next := search{pattern: m.Pattern, at: r.o.Clock.Steady()}
	var known []string
	if last := r.searched.Load(); last != nil && last.pattern == m.Pattern && maxAge > 0 {
		if next.at-last.at < maxAge {
			return *last, nil
		}
		known = last.denied
	}

	stored, complete := r.source.storedTopics(ctx, m.Pattern)
	var unknown []string
	for _, name := range stored {
		if _, wasDenied := slices.BinarySearch(known, name); wasDenied && listed.topics[name] == nil {
			next.denied = append(next.denied, name)
		} else {
			unknown = append(unknown, name)
		}
	}

	denied, err := r.source.denied(ctx, m, listed, unknown)
	next.denied = slices.Sorted(slices.Values(append(next.denied, denied...)))
	if err == nil && !complete {
		denied, err = r.source.denied(ctx, m, listed, probes(m.Pattern))
		next.mayHideMore = len(denied) > 0
	}
	if err == nil {
		r.searched.Store(&next)
	}
	return next, err
}

// denied asks for each name that the listing lacks, and returns those that the login may not describe.
func (s source) denied(ctx context.Context, m *meta.Mirror, listed catalog, names []string) ([]string, error) {
	names = slices.Compact(slices.Sorted(slices.Values(names)))
	names = slices.DeleteFunc(names, func(name string) bool { return listed.topics[name] != nil })
	if len(names) == 0 {
		return nil, nil
	}

	asked, err := s.catalog(ctx, m, names)
	return slices.DeleteFunc(names, func(name string) bool { return !asked.denies(name) }), err
}

func (c catalog) denies(topic string) bool {
	t := c.topics[topic]
	return t != nil && t.ErrorCode == kerr.TopicAuthorizationFailed.Code
}

// storedTopics returns the matching topics of which the source's brokers have replicas. That needs Describe on the cluster,
// and no permission on the topics. A view has no replicas.
func (s source) storedTopics(ctx context.Context, pattern string) (names []string, complete bool) {
	ctx, cancel := context.WithTimeout(ctx, searchTimeout)
	defer cancel()
	whole, err := compilePattern(pattern)
	if err != nil || !s.mayListReplicas(ctx) {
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
