package admin

import (
	"maps"
	"slices"
	"strings"

	"github.com/sluicelog/sluice/cmd/sluice/broker/access/authz"
	"github.com/sluicelog/sluice/cmd/sluice/broker/api"
	"github.com/sluicelog/sluice/cmd/sluice/calls/activity"
)

// loginsLike returns what activity.Query.Principal selects.
func (c *collector) loginsLike(principal string) (selected []activity.Login) {
	logins := make(map[string]*activity.Login)
	loginOf := func(name string) *activity.Login {
		if logins[name] == nil {
			logins[name] = &activity.Login{Principal: name}
		}
		return logins[name]
	}

	for _, conn := range c.Server.OpenConns() {
		loginOf(api.DescribeConn(conn).Principal).Connections++
	}
	for _, user := range c.sampler.console.Users(c.Broker.Clock.Now()) {
		login := loginOf(user.Principal.String())
		login.Sessions++
		login.Displayed = login.Displayed || strings.EqualFold("User:"+user.DisplayName, principal)
	}

	names := slices.Sorted(maps.Keys(logins))
	similar := authz.SimilarUser(principal, names)
	for _, name := range names {
		if name == principal || name == similar || logins[name].Displayed {
			selected = append(selected, *logins[name])
		}
	}
	return selected
}
