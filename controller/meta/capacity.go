package meta

import (
	"cmp"
	"strings"
	"unicode"

	"github.com/sluicelog/sluice/kafkaproto/capacity"
	"github.com/sluicelog/sluice/kafkaproto/memory"
)

// Capacity reports the limits of the metadata. userBytes is the limit of a user for topics and group settings, and
// userSchemaBytes that for schemas; 0 is no limit. It visits every topic, token and group with settings.
func (i *Image) Capacity(userBytes, userSchemaBytes, nowMs int64, sink capacity.Sink) {
	i.scramCapacity(sink)
	i.quotaCapacity(sink)
	i.subscriptionCapacity(sink)
	i.mirrorCapacity(sink)
	i.aclCapacity(sink)
	i.tokenCapacity(nowMs, sink)
	i.groupConfigCapacity(userBytes, sink)
	i.topicCapacity(userBytes, sink)
	i.schemaCapacity(userSchemaBytes, sink)
}

// reportShared reports a limit of the cluster with its largest user, and the limit that each user has within it.
func reportShared(whole, each capacity.Use, users capacity.Tally, sink capacity.Sink) {
	whole.User, _ = users.Largest()
	sink(whole)

	for user, used := range users {
		if user != "" {
			sink(capacity.Use{Limit: each.Limit, Used: used, Max: each.Max, User: user})
		}
	}
}

// commonPrefix returns the leading letters that the most names share, or "" if no two do.
func commonPrefix(names []string) string {
	prefixes := capacity.Tally{}
	for _, name := range names {
		rest := strings.TrimLeftFunc(name, unicode.IsLetter)
		prefixes[strings.TrimSuffix(name, rest)]++
	}

	if prefix, count := prefixes.Largest(); count > 1 {
		return prefix
	}
	return ""
}

func (i *Image) scramCapacity(sink capacity.Sink) {
	use := capacity.Use{Limit: capacity.ScramUsers, Used: int64(treeLen(i.credentials.scram)), Max: maxScramUsers}
	if use.Near() {
		var names []string
		for credentials := range i.ScramUsers() {
			names = append(names, credentials[0].User)
		}
		use.Prefix = commonPrefix(names)
	}
	sink(use)
}

// quotaCapacity names a user whose client ids have a tenth of the quotas.
func (i *Image) quotaCapacity(sink capacity.Sink) {
	use := capacity.Use{Limit: capacity.Quotas, Used: int64(treeLen(i.quotas)), Max: maxQuotaEntities}
	if use.Near() {
		users := capacity.Tally{}
		var names []string
		for rule := range treeAll(i.quotas) {
			users[rule.Entity.User.Text]++
			names = append(names, cmp.Or(rule.Entity.User.Text, rule.Entity.ClientID.Text))
		}

		use.Prefix = commonPrefix(names)
		if user, count := users.Largest(); count >= use.Used/10 {
			use.User = user
		}
	}
	sink(use)
}

func (i *Image) subscriptionCapacity(sink capacity.Sink) {
	use := capacity.Use{Limit: capacity.Subscriptions, Used: int64(treeLen(i.clientMetrics)), Max: maxSubscriptions}
	if use.Near() {
		use.Prefix = commonPrefix(i.ClientMetricsNames())
	}
	sink(use)
}

func (i *Image) mirrorCapacity(sink capacity.Sink) {
	owners := capacity.Tally{}
	for m := range i.Mirrors() {
		owners[m.Owner]++
	}

	use := capacity.Use{Limit: capacity.Mirrors, Used: int64(treeLen(i.mirrors.byName)), Max: maxMirrors}
	use.User, _ = owners.Largest()
	sink(use)
}

func (i *Image) aclCapacity(sink capacity.Sink) {
	use := capacity.Use{Limit: capacity.ACLs, Used: int64(i.acls.Len()), Max: maxACLs}
	if use.Near() {
		principals := capacity.Tally{}
		for _, b := range i.acls.All() {
			principals[b.Principal]++
		}
		use.User, _ = principals.Largest()
	}
	sink(use)
}

func (i *Image) tokenCapacity(nowMs int64, sink capacity.Sink) {
	whole := capacity.Use{Limit: capacity.Tokens, Max: maxTokens}
	requesters := capacity.Tally{}
	for token := range i.DelegationTokens() {
		if token.ExpiryMs >= nowMs {
			whole.Used++
			requesters[token.Requester]++
		}
	}
	reportShared(whole, capacity.Use{Limit: capacity.UserTokens, Max: maxTokensPerRequester}, requesters, sink)
}

func (i *Image) groupConfigCapacity(userBytes int64, sink capacity.Sink) {
	users := capacity.Tally{}
	for g := range treeAll(i.groups.byID) {
		if g.user != "" {
			users[g.user] += int64(groupConfigSize(g.id, g.values, g.deadLetterAuthor, g.filterAuthor))
		}
	}

	whole := capacity.Use{Limit: capacity.GroupSettings, Used: int64(i.groups.bytes), Max: maxGroupConfigBytes}
	each := capacity.Use{Limit: capacity.UserGroupSettings, Max: min(userBytes, memory.OwnerLimit(maxGroupConfigBytes))}
	reportShared(whole, each, users, sink)
}

func (i *Image) topicCapacity(userBytes int64, sink capacity.Sink) {
	users := make(map[string]topicUsage)
	for t := range i.Topics() {
		if t.user == "" {
			continue
		}
		if users[t.user] == nil {
			users[t.user] = topicUsage{}
		}
		users[t.user].add(t.Config, t.author, t.Partitions)
	}

	for user, brokers := range users {
		use := capacity.Use{Limit: capacity.UserTopics, Max: userBytes, User: user}
		for _, bytes := range brokers {
			use.Used = max(use.Used, bytes)
		}
		sink(use)
	}
}

func (i *Image) schemaCapacity(userBytes int64, sink capacity.Sink) {
	schemas := i.Schemas()
	users := capacity.Tally{}
	schemas.EachCharge(func(user, _ string, bytes int64) { users[user] += bytes })

	whole := capacity.Use{Limit: capacity.Schemas, Used: schemas.bytes, Max: MaxSchemaBytes}
	reportShared(whole, capacity.Use{Limit: capacity.UserSchemas, Max: userBytes}, users, sink)
}
