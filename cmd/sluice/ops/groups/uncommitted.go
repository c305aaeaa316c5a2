package groups

import (
	"fmt"
	"strconv"
	"strings"

	"github.com/sluicelog/sluice/cmd/sluice/internal/wording"
	"github.com/sluicelog/sluice/cmd/sluice/ops/groupadmin"
)

// NoOffset is the kind of a Problem that names the records which a group may skip. The broker cannot see a consumer's reset
// policy, so only the operator can decide whether the group should read them.
const NoOffset = "no_offset"

// mayBeSkipped reports whether a partition has records, and no offset from which the group's next member would read them.
func (g *Detail) mayBeSkipped(l Lag) bool {
	if l.Committed >= 0 || l.Lag == 0 || l.OnlyMarkers || g.Type == string(groupadmin.Share) {
		return false
	}
	return len(g.Members) == 0 || (l.Member != "" && isOverdue(l))
}

// uncommittedProblems returns one problem if the group may skip records. Acked retention and redrive start at the first record.
func (g *Detail) uncommittedProblems() []Problem {
	if (Group{Name: g.Name}).Auxiliary() {
		return nil
	}

	p := Problem{Kind: NoOffset, Group: g.Name}
	var records int64
	var flags strings.Builder
	var topic string
	for _, l := range g.Partitions {
		if !g.mayBeSkipped(l) || g.listedBy[l.Topic] {
			continue
		}

		records += l.Lag
		p.Partitions = append(p.Partitions, fmt.Sprintf("%s/%d", l.Topic, l.Partition))
		if l.Topic == topic {
			flags.WriteString(",")
		} else {
			flags.WriteString(" --topic " + l.Topic + ":")
		}
		flags.WriteString(strconv.Itoa(int(l.Partition)))
		topic = l.Topic
	}
	if records == 0 {
		return nil
	}

	p.Text = fmt.Sprintf("the group has no offset in %s, so a consumer with auto.offset.reset=latest skips up to %s there",
		wording.SomeOf(p.Partitions), wording.Count(records, "record"))
	p.Remedy = "to read them all, run sluice group seek " + inCommand(g.Name) + " --to start" + flags.String()
	if len(g.Members) > 0 {
		p.Remedy = "to read them all, stop the members and run sluice group seek " + inCommand(g.Name) + " --to start" + flags.String()
	}
	return []Problem{p}
}
