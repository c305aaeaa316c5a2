package authors

import (
	"encoding/binary"
	"fmt"
	"net/netip"
	"strings"

	"github.com/cespare/xxhash/v2"

	"github.com/sluicelog/sluice/controller/acl"
	"github.com/sluicelog/sluice/controller/config"
	"github.com/sluicelog/sluice/controller/meta"
)

// MaxJobQueryBytes bounds an encoded JobQuery. All ACLs of a cluster fit.
const MaxJobQueryBytes = 2 << 20

// Remedy says how a stopped job runs again.
const Remedy = "restore the author's access or run sluice acl take-over; " + config.CheckAuthorsKey + "=false relaxes the check"

// DeletedSuffix ends Job.Stopped if the author is a deleted user.
const DeletedSuffix = " is a deleted user"

// JobKind is a feature that works for a user after the user's request has ended.
type JobKind string

// The kinds of jobs.
const (
	View           JobKind = "view"
	AckedRetention JobKind = "acked_retention"
	DeadLetters    JobKind = "dead_letters"
	ShareFilter    JobKind = "share_filter"
	Mirror         JobKind = "mirror"
	// SchemaFollowing is the schema registry's replay of a topic.
	SchemaFollowing JobKind = "schema_following"
)

// Job is work that brokers do with the permissions of its author.
type Job struct {
	Kind JobKind `json:"kind"`
	// Name is that of the view, the (followed) topic, the group or the mirror.
	Name string `json:"name"`
	// Target is the source of a view, the dead-letter topic or the filter of a group, the topic pattern of a mirror, or
	// the broker whose own setting names a followed topic.
	Target string `json:"target,omitempty"`
	// Author is empty if none was recorded. Such a job is not checked.
	Author string `json:"author"`
	Host   string `json:"host,omitempty"`
	// Groups are those that the author had when it set up the job.
	Groups acl.Groups `json:"groups,omitzero"`
	// SuperUser is true if super.users lists the author or one of those groups.
	SuperUser bool `json:"super_user,omitempty"`
	// Stopped is the reason why the job does not run, or empty.
	Stopped string `json:"stopped,omitempty"`
}

// String names the job.
func (j Job) String() string {
	switch j.Kind {
	case View:
		return fmt.Sprintf("view %s of topic %s", j.Name, j.Target)
	case AckedRetention:
		return "acked retention of topic " + j.Name
	case SchemaFollowing:
		return "the schema registry's replay of topic " + j.Name
	case ShareFilter:
		return fmt.Sprintf("filter of group %q", j.Name)
	case DeadLetters:
		return fmt.Sprintf("dead-lettering of group %q", j.Name)
	}
	return fmt.Sprintf("%s %s", j.Kind, j.Name)
}

// Recorded returns the author of another cluster's job as this cluster records it, or nil. A deleted user stays deleted
// until this cluster has a SCRAM user of that name.
func (j Job) Recorded(img *meta.Image) *meta.Author {
	if j.Author == "" {
		return nil
	}
	addr, _ := netip.ParseAddr(j.Host) // An invalid address matches only ACLs for all hosts.
	deleted := strings.HasPrefix(j.Stopped, "its author") && strings.HasSuffix(j.Stopped, DeletedSuffix)
	return img.AuthorFor(acl.NewPrincipal(j.Author).WithGroups(j.Groups), addr, deleted)
}

// State names the job with its author, or with the reason why it is stopped.
func (j Job) State() string {
	switch {
	case j.Stopped != "":
		return fmt.Sprintf("%s is stopped: %s", j, j.Stopped)
	case j.Author == "":
		return fmt.Sprintf("%s has no recorded author", j)
	}
	return fmt.Sprintf("%s runs as %q%s", j, j.Author, InGroups(j.Groups))
}

// InGroups returns the text that follows the name of a user with these groups. It is empty for none.
func InGroups(groups acl.Groups) string {
	if groups.IsZero() {
		return ""
	}
	return " in groups " + strings.Join(groups.Names(), ", ")
}

// JobQuery asks for all jobs. With deleted ACLs or users, or a block, it asks for the running jobs that this change would stop.
type JobQuery struct {
	// DeletedACLs is the result of Digests.
	DeletedACLs  []byte   `json:"deleted_acls,omitempty"`
	DeletedUsers []string `json:"deleted_users,omitempty"`
	// Block is a principal. The query fails unless the caller may block it.
	Block string `json:"block,omitempty"`
	// AsCaller computes Job.Stopped as if the caller were the author.
	AsCaller bool `json:"as_caller,omitempty"`
	// MetadataOnly omits the check of record copies, which needs the share coordinators.
	MetadataOnly bool `json:"metadata_only,omitempty"`
}

// JobReport is the response to a JobQuery.
type JobReport struct {
	Jobs []Job `json:"jobs"`
	// Tokens describes the delegation tokens that JobQuery.Block would stop.
	Tokens []string `json:"tokens,omitempty"`
	// Name is what the principal of JobQuery.Block matches.
	Name NameReport `json:"name,omitzero"`
	// MirroredBlocks is the result of authz.MirroredBlocks.
	MirroredBlocks map[string]string `json:"mirrored_blocks,omitempty"`
	// Incomplete is the reason why record copies were not checked, or empty.
	Incomplete string `json:"incomplete,omitempty"`
}

// NameReport says what a principal matches. The name of a certificate or an OAuth token is stored nowhere, so a name that
// matches nothing can still be right.
type NameReport struct {
	// Matches has phrases such as "2 ACLs".
	Matches []string `json:"matches,omitempty"`
	// Warning explains why another name may be meant.
	Warning string `json:"warning,omitempty"`
}

// DigestBytes is the size of each ACL in the result of Digests.
const DigestBytes = 8

// DigestOf identifies an ACL.
func DigestOf(b acl.Binding) uint64 { return xxhash.Sum64String(b.String()) }

// Digests identifies ACLs in a JobQuery.
func Digests(bindings []acl.Binding) (digests []byte) {
	for _, b := range bindings {
		digests = binary.BigEndian.AppendUint64(digests, DigestOf(b))
	}
	return digests
}
