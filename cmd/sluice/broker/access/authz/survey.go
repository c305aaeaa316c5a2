package authz

import (
	"encoding/binary"
	"slices"

	"github.com/sluicelog/sluice/cmd/sluice/calls/authors"
	"github.com/sluicelog/sluice/controller/acl"
	"github.com/sluicelog/sluice/controller/meta"
	"github.com/sluicelog/sluice/kafkaproto/mirrors"
)

// Survey evaluates a JobQuery on one metadata image.
type Survey struct {
	query      authors.JobQuery
	caller     *meta.Author
	now, after judge
	// Consumed has the topics of the groups that CopyingGroups returns, as far as the caller has found them.
	Consumed map[string][]string
}

// Survey prepares a query of a caller.
func (a *Authorizer) Survey(img *meta.Image, q authors.JobQuery, caller *meta.Author) *Survey {
	s := &Survey{query: q, caller: caller, now: a.judge(img), Consumed: make(map[string][]string)}
	s.after = s.now
	s.after.deletedUsers = q.DeletedUsers
	if q.Block != "" {
		s.after.acls = s.after.acls.With(acl.BlockOf(q.Block))
	}
	deleted := make(map[uint64]bool)
	for rest := q.DeletedACLs; len(rest) >= authors.DigestBytes; rest = rest[authors.DigestBytes:] {
		deleted[binary.BigEndian.Uint64(rest)] = true
	}
	if len(deleted) > 0 {
		for _, b := range s.now.acls.All() {
			if deleted[authors.DigestOf(b)] {
				s.after.acls = s.after.acls.Without(b)
			}
		}
	}
	return s
}

// CopyingGroups returns the groups whose jobs depend on the topics that they consume. The metadata does not have those.
func (s *Survey) CopyingGroups() (groups []string) {
	if s.query.MetadataOnly {
		return nil
	}
	for group := range s.now.img.ConfiguredGroups() {
		author := s.now.img.DeadLetterAuthor(group)
		if s.query.AsCaller {
			author = s.caller
		}
		if author != nil && copiesRecords(s.now.img, group) && !slices.Contains(s.now.policy.SuperUsers, author.Principal) {
			groups = append(groups, group)
		}
	}
	return groups
}

func (s *Survey) all() (all []job) {
	img := s.now.img
	for t := range img.Topics() {
		if j, ok := topicJob(img, t); ok {
			all = append(all, j)
		}
	}
	acked := AckedTopics(img)
	for group := range img.ConfiguredGroups() {
		if j, ok := filterJob(img, group, acked[group]); ok {
			all = append(all, j)
		}
		if j, ok := lettersJob(img, group, s.Consumed[group]); ok {
			all = append(all, j)
		}
	}
	for m := range img.Mirrors() {
		if m.State != mirrors.Promoted {
			all = append(all, mirrorJob(img, m))
		}
	}
	return append(all, followJobs(img)...)
}

func (s *Survey) describe(j job) authors.Job {
	if j.author != nil {
		j.Author, j.Host, j.Groups = j.author.Principal, j.author.Host, j.author.Groups
		j.SuperUser = j.author.Identity().ListedIn(s.now.policy.SuperUsers)
	}
	if s.query.AsCaller {
		j.author = s.caller
	}
	if stop := s.after.stop(j); stop != nil {
		j.Stopped = stop.Error()
	}
	return j.Job
}

// Jobs returns the result of the query.
func (s *Survey) Jobs() []authors.Job {
	found := []authors.Job{}
	deletes := len(s.query.DeletedACLs)+len(s.query.DeletedUsers)+len(s.query.Block) > 0
	for _, j := range s.all() {
		if described := s.describe(j); !deletes || described.Stopped != "" && s.now.stop(j) == nil {
			found = append(found, described)
		}
	}
	return found
}

// Using returns the jobs that perform an operation on a resource. For Read, that includes the job of a view or a group itself.
func (s *Survey) Using(op acl.Operation, resource acl.Resource) (found []authors.Job) {
	for _, j := range s.all() {
		own := j.Kind == authors.View && resource == acl.Topic(j.Name) || (j.Kind == authors.DeadLetters || j.Kind == authors.ShareFilter) && resource == acl.Group(j.Name)
		if own && op == acl.Read || slices.ContainsFunc(j.needs, func(n need) bool { return n.op == op && n.resource == resource }) {
			found = append(found, s.describe(j))
		}
	}
	return found
}
