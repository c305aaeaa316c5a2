package grants

import (
	"slices"
	"strings"

	"github.com/sluicelog/sluice/cmd/sluice/calls/uses"
	"github.com/sluicelog/sluice/controller/acl"
)

// Some clients need more than they have used so far. Example: two users are members of a group, and only one has fetched its
// topic. The other has asked for the topic's leaders, and will fetch it as soon as the first one stops.

const (
	spareReason  = "The user subscribes or commits, but has not fetched. A spare consumer needs this to take over."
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
	all := slices.Concat(spareNeeds(rows), mirrorNeeds(rows))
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

// members has the users of each group, and the groups of each user.
type members struct{ users, groups index }

func membersOf(rows []uses.Row) members {
	m := members{users: make(index), groups: make(index)}
	for i := range rows {
		row := &rows[i]
		if row.JoinsGroup() && !row.Unnamed && !row.Principal.IsZero() {
			m.users.add(row.Resource.Name, row.Principal.String())
			m.groups.add(row.Principal.String(), row.Resource.Name)
		}
	}
	return m
}

// peers returns, for each user, the others with which it shares a group.
func (m members) peers() index {
	all := make(index)
	for user, groups := range m.groups {
		for group := range groups {
			for other := range m.users[group] {
				if other != user {
					all.add(user, other)
				}
			}
		}
	}
	return all
}

// spareNeeds returns a Read for each topic that a member describes and that another member of its group fetches. The row
// of a subscription is not enough, because a member sends that only when it joins.
func spareNeeds(rows []uses.Row) (all []need) {
	reads, fetches := make(index), make(index)
	for i := range rows {
		row := &rows[i]
		if !row.ReadsTopic() || row.ClientID == uses.DetailsClientID {
			continue
		}
		reads.add(row.Principal.String(), row.Resource.Name)
		if row.Records() {
			fetches.add(row.Principal.String(), row.Resource.Name)
		}
	}

	peers := membersOf(rows).peers()
	for _, row := range rows {
		user, topic := row.Principal.String(), row.Resource.Name
		describes := row.Operation == acl.Describe && row.Resource.Type == acl.TypeTopic && !row.Denied && !row.Unnamed
		if !describes || reads[user][topic] || isOwnTool(&row) {
			continue
		}
		for peer := range peers[user] {
			if fetches[peer][topic] {
				row.Access = uses.Access{Operation: acl.Read, Resource: row.Resource}
				all = append(all, need{Row: row, reason: spareReason})
				break
			}
		}
	}
	return all
}

// mirrorNeeds returns the documented permissions of each mirror. It only tests for some of them, which leaves no row. One that
// has asked for every topic in use is taken to copy all, including future ones.
func mirrorNeeds(rows []uses.Row) (all []need) {
	var logins []uses.Row
	asked, inUse := make(index), make(map[string]bool)
	for _, row := range rows {
		if row.Records() && !strings.HasPrefix(row.Resource.Name, "__") {
			inUse[row.Resource.Name] = true
		}
		if !strings.HasPrefix(row.ClientID, uses.MirrorClientIDPrefix) || row.Resource.Type != acl.TypeTopic || row.Operation == 0 || row.Denied {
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
		if len(inUse) > 0 && includes(asked[login.Principal.String()], inUse) {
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
		if rows[i].ReadsTopic() && rows[i].ClientID != uses.DetailsClientID {
			reads[rows[i].Principal.String()] = true
		}
	}

	for _, row := range rows {
		canSubscribe := row.Listener != uses.HTTPListener && row.ClientID != uses.DetailsClientID
		if row.ListsTopics() && canSubscribe && reads[row.Principal.String()] {
			listings = append(listings, row)
		}
	}
	return listings
}
