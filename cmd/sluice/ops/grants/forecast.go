package grants

import (
	"maps"
	"slices"
	"strings"

	"github.com/sluicelog/sluice/cmd/sluice/calls/uses"
	"github.com/sluicelog/sluice/controller/acl"
	"github.com/sluicelog/sluice/controller/meta"
)

// Some clients need more than they have used so far. Example: two users are members of a group, and only one has fetched its
// topic. The other has asked for the topic's leaders, and will fetch it as soon as the first one stops.

const (
	spareReason  = "The user subscribes or commits, but has not fetched. A spare consumer needs this to take over."
	peerReason   = "The user has only described this topic, which another member of its group fetches. Keep this only for a spare consumer."
	mirrorReason = "A client calls itself a mirror, and a mirror needs this. Narrow it to what the mirror copies."

	offsetsTopic = "__consumer_offsets"
)

// need is a request that a client has not sent, but will.
type need struct {
	uses.Row
	reason string
}

// forecast returns the needs that the rows imply. It omits those that the rules deny, because a client chooses its requests
// and its id.
func forecast(rows []uses.Row, current Rules) []need {
	all := slices.Concat(spareNeeds(rows), mirrorNeeds(rows, current.Topics))
	return slices.DeleteFunc(all, func(n need) bool { return !current.decide(&n.Row).Allowed })
}

// index has a set of names for each name.
type index map[string]map[string]bool

func (x index) add(key, name string) {
	if x[key] == nil {
		x[key] = make(map[string]bool)
	}
	x[key][name] = true
}

// members has the users of each group, and the groups of each user and client. It omits Sluice's own tools, with which an
// operator acts for a group, as in a seek.
type members struct {
	users, groups index
	ofClient      map[uses.Client][]string
	// ofMerged has, by user, the groups whose rows have lost their client.
	ofMerged index
}

func membersOf(rows []uses.Row) members {
	m := members{users: make(index), groups: make(index), ofClient: make(map[uses.Client][]string), ofMerged: make(index)}
	for i := range rows {
		row := &rows[i]
		if !row.JoinsGroup() || row.Unnamed || row.Principal.IsZero() || isOwnTool(row) {
			continue
		}

		user, group := row.Principal.String(), row.Resource.Name
		m.users.add(group, user)
		m.groups.add(user, group)
		if row.Merged {
			m.ofMerged.add(user, group)
		} else {
			m.ofClient[row.Client] = append(m.ofClient[row.Client], group)
		}
	}
	return m
}

// groupsOf returns the groups of which a client may be a member.
func (m members) groupsOf(c uses.Client) []string {
	if c.Merged {
		return slices.Collect(maps.Keys(m.groups[c.Principal.String()]))
	}
	return slices.AppendSeq(slices.Clip(m.ofClient[c]), maps.Keys(m.ofMerged[c.Principal.String()]))
}

// spareNeeds returns a Read for each topic that a member describes without writing it, and that another member of its group
// fetches. The row of a subscription is not enough, because a member sends that only when it joins.
func spareNeeds(rows []uses.Row) (all []need) {
	type write struct {
		client uses.Client
		topic  acl.Resource
	}
	m := membersOf(rows)
	reads, fetchers, writes := make(index), make(index), make(map[write]bool)
	for i := range rows {
		row := &rows[i]
		if row.Operation == acl.Write {
			writes[write{row.Client, row.Resource}] = true
		}
		if row.ReadsTopic() && !row.IsDetail() {
			reads.add(row.Principal.String(), row.Resource.Name)
		}
		if row.ReadsTopic() && row.Records() && !isOwnTool(row) {
			for _, group := range m.groupsOf(row.Client) {
				fetchers.add(row.Resource.Name, group)
			}
		}
	}

	for _, row := range rows {
		topic := row.Resource.Name
		describes := row.Operation == acl.Describe && row.Resource.Type == acl.TypeTopic && !row.Denied && !row.Unnamed
		if !describes || reads[row.Principal.String()][topic] || writes[write{row.Client, row.Resource}] || isOwnTool(&row) {
			continue
		}
		if slices.ContainsFunc(m.groupsOf(row.Client), func(group string) bool { return fetchers[topic][group] }) {
			row.Access = uses.Access{Operation: acl.Read, Resource: row.Resource}
			all = append(all, need{Row: row, reason: peerReason})
		}
	}
	return all
}

// HasMirror reports whether a mirror has asked for a topic.
func HasMirror(rows []uses.Row) bool { return slices.ContainsFunc(rows, isMirrored) }

func isMirrored(row uses.Row) bool {
	return strings.HasPrefix(row.ClientID, uses.MirrorClientIDPrefix) && row.Resource.Type == acl.TypeTopic && row.Operation != 0 && !row.Denied
}

// mirrorNeeds returns the documented permissions of each mirror. It only tests for some of them, which leaves no row. One that
// has asked for every existing topic is taken to copy all, including future ones.
func mirrorNeeds(rows []uses.Row, topics []string) (all []need) {
	existing := make(map[string]bool)
	for _, name := range topics {
		if !strings.HasPrefix(name, "__") && name != meta.SchemasTopic {
			existing[name] = true
		}
	}

	var logins []uses.Row
	asked := make(index)
	for _, row := range rows {
		if !isMirrored(row) {
			continue
		}
		if asked[row.Principal.String()] == nil {
			logins = append(logins, row)
		}
		asked.add(row.Principal.String(), row.Resource.Name)
	}

	for _, login := range logins {
		add := func(resource acl.Resource, ops ...acl.Operation) {
			for _, op := range ops {
				login.Access = uses.Access{Operation: op, Resource: resource}
				all = append(all, need{Row: login, reason: mirrorReason})
			}
		}
		add(acl.Cluster(), acl.Describe, acl.DescribeConfigs)
		add(acl.Group(acl.Wildcard), acl.Describe, acl.DescribeConfigs)
		add(acl.Topic(offsetsTopic), acl.Describe)
		if len(existing) > 0 && includes(asked[login.Principal.String()], existing) {
			add(acl.Topic(acl.Wildcard), acl.Read, acl.DescribeConfigs)
		}
	}
	return all
}

func includes(whole, part map[string]bool) bool {
	for name := range part {
		if !whole[name] {
			return false
		}
	}
	return true
}

// listingReaders returns the listings of the users that read topics. Such a client may be searching for new topics to read,
// as a subscription to a pattern does, and gets no error if they are hidden.
func listingReaders(rows []uses.Row) (listings []uses.Row) {
	reads := make(map[string]bool)
	for i := range rows {
		if rows[i].ReadsTopic() && !rows[i].IsDetail() {
			reads[rows[i].Principal.String()] = true
		}
	}

	for _, row := range rows {
		canSubscribe := row.Listener != uses.HTTPListener && !row.IsDetail()
		if row.ListsTopics() && canSubscribe && reads[row.Principal.String()] {
			listings = append(listings, row)
		}
	}
	return listings
}
