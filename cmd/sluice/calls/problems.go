package calls

import (
	"cmp"
	"fmt"
	"strings"

	"github.com/sluicelog/sluice/cmd/sluice/calls/health"
	"github.com/sluicelog/sluice/controller/config"
	"github.com/sluicelog/sluice/controller/meta"
	"github.com/sluicelog/sluice/controller/share"
)

// NoBackup is the kind of the warning that names the topics without a backup.
const NoBackup = "no_backup"

// Unconfirmed describes a cluster whose settings a recovery may have changed.
var Unconfirmed = health.Problem{
	Kind: "settings_unconfirmed",
	Text: "retention and compaction are suspended, disks fill up, and queues with a share.filter deliver nothing: " +
		"a recovery, import or forced promotion may have lost settings",
	Remedy: `check the settings of topics, groups and brokers, repeat lost changes, then run "sluice cluster confirm-settings"`,
}

// StuckOf converts the report of a share partition.
func StuckOf(s share.Stuck) Stuck {
	return Stuck{
		Group: s.Group, Topic: s.Topic, Partition: s.Partition, Cause: s.Cause, Detail: s.Detail,
		HasLetters: s.DeadLetterTopic != "", Halted: s.Halted,
	}
}

// setting returns the command that changes the group's settings. It omits a name that a shell could misread.
func (s Stuck) setting(pairs ...string) string {
	group := s.Group
	if meta.CheckTopicName(group) != nil || strings.HasPrefix(group, "-") {
		group = "GROUP"
	}
	return "sluice config set group " + group + " " + strings.Join(pairs, " ")
}

// copying returns the commands that give the group dead letters with copies.
func (s Stuck) copying() string {
	const copies = config.DeadLetterCopyKey + "=true"
	if s.HasLetters {
		return s.setting(copies)
	}

	letters := "dlq." + s.Topic
	return "sluice topic create " + letters + " -c errors.deadletterqueue.group.enable=true -c retention.ms=-1 && " +
		s.setting(config.DeadLetterTopicKey+"="+letters, copies)
}

// Problem describes a stuck share partition.
func (s Stuck) Problem() health.Problem {
	p := health.Problem{Kind: string(s.Cause), Group: s.Group, Topics: []string{fmt.Sprintf("%s/%d", s.Topic, s.Partition)}}
	switch s.Cause {
	case share.DeadLettersFail:
		p.Text = fmt.Sprintf("group %q cannot write its dead letters (%s), so records stay unfinished", s.Group,
			cmp.Or(s.Detail, "the cause needs the DescribeConfigs permission on the group and its dead-letter topic"))
		p.Remedy = fmt.Sprintf("correct the dead-letter topic or the errors.deadletterqueue settings of group %q; the broker retries", s.Group)
		if strings.Contains(s.Detail, "nearly full") {
			p.Remedy = fmt.Sprintf("the dead letters of group %q have used their part of the disk reserve: enlarge the disk, "+
				"or delete records that are no longer needed; the broker retries", s.Group)
		} else if strings.HasPrefix(s.Detail, "the author") {
			p.Remedy = fmt.Sprintf("grant the author of group %q the permission that sluice acl authors names, or run sluice acl take-over; "+
				"the broker retries", s.Group)
		}
	case share.FailedKept:
		p.Text = fmt.Sprintf("the failed jobs of group %q hold back acked retention, because no dead letter has a copy of them", s.Group)
		p.Remedy = fmt.Sprintf("to copy them into dead letters, run \"%s\"; to delete them and all later failed jobs, run \"%s\"",
			s.copying(), s.setting(config.DeadLetterCopyKey+"=false"))
	case share.MalformedDelay:
		p.Text = fmt.Sprintf("jobs of group %q wait, because their delay header is neither a Unix time nor a date and time with a zone", s.Group)
		p.Remedy = fmt.Sprintf("correct their producer; to make such jobs dead letters, run \"%s\"; to deliver them at once, run \"%s\"",
			s.copying(), s.setting("share.delay.malformed=deliver"))
	case share.Saturated:
		p.Text = fmt.Sprintf("group %q is saturated, because too many records wait, and receives no later records", s.Group)
		p.Remedy = fmt.Sprintf("finish the waiting records of group %q, or raise the memory limit of the brokers", s.Group)
	case share.LocksExpire:
		p.Text = fmt.Sprintf("the locks of group %q keep expiring, so its jobs run more than once", s.Group)
		p.Remedy = fmt.Sprintf("let each consumer of group %q hold fewer jobs (share.member.max.record.locks), raise "+
			"share.record.lock.duration.ms, or renew the locks, as sluice queue work does", s.Group)
	case share.Unreadable:
		p.Text = fmt.Sprintf("group %q receives no later records (%s)", s.Group, s.Detail)
		p.Remedy = fmt.Sprintf("fix the cause, on the leader of the partitions of group %q; the broker retries", s.Group)
		if strings.Contains(s.Detail, "cannot decode offsets") { // the batch is intact, so no other replica can deliver it
			p.Remedy = fmt.Sprintf("check the log of the leader; to give up an undecodable batch, finish the jobs before it, "+
				"then seek group %q past it", s.Group)
		}
	default:
		p.Text = fmt.Sprintf("group %q receives no records (%s)", s.Group, cmp.Or(s.Detail, p.Kind))
		p.Remedy = fmt.Sprintf("fix the other problems that sluice cluster health lists; if there is none, restart the leader of the "+
			"partitions of group %q", s.Group)
	}
	return p
}
