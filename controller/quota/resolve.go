package quota

// Rule is the stored quotas of an entity. It is immutable.
type Rule struct {
	Entity Entity
	Limits Limits
}

// Store finds rules.
type Store interface {
	// Quota returns the rule of exactly this entity, or nil.
	Quota(Entity) *Rule
}

// Applied holds, for each Kind, the rule that limits a client, or nil.
type Applied [len(keys)]*Rule

// Resolve finds the most specific rule of each kind for a client, which is an IP address, or a user with a client id.
// A name precedes the default, which precedes an absent part, and the user counts before the client id.
func Resolve(store Store, client Entity) (applied Applied) {
	if client.IP.IsSet() {
		applied.add(store.Quota(client))
		applied.add(store.Quota(Entity{IP: Name{Default: true}}))
		return applied
	}
	for _, user := range candidates(client.User) {
		for _, id := range candidates(client.ClientID) {
			applied.add(store.Quota(Entity{User: user, ClientID: id}))
		}
	}
	return applied
}

func candidates(n Name) [3]Name {
	n.Default = n.Text == "" // Only the default matches an empty name.
	return [...]Name{n, {Default: true}, {}}
}

func (a *Applied) add(rule *Rule) {
	if rule == nil {
		return
	}
	for kind, limit := range rule.Limits {
		if limit != 0 && a[kind] == nil {
			a[kind] = rule
		}
	}
}
